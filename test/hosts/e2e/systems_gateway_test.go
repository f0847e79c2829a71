//go:build e2e && systems && linux

package e2e

// checkGateway turns on authentication, and checks that the HTTP gateway of etcd in a container needs a login.
// curl sends no header Accept, because etcd would then ignore the name in the gateway's certificate.
func (o *ownMachines) checkGateway(m *plainMachine) {
	m.await(o.system.Quorumd + " certificate web --gateway --full-access --write-ca /root/ca.pem >/root/web.pem")
	const post = `post() { curl -sS --fail-with-body -H Accept: -H "Authorization:$token" --cacert /root/ca.pem --cert /root/web.pem -d "$2" https://127.0.0.1:2379/v3/auth/$1; }
token=
`
	m.run(post + `for user in root quorumd; do
	post user/add '{"name": "'$user'", "password": "secret"}' && post user/grant '{"user": "'$user'", "role": "root"}' || exit
done
post enable '{}'`)
	m.run(post + `out=$(post user/list '{}' || true); echo "$out"; echo "$out" | grep 'user name is empty'`)
	m.run(post + `token=$(post authenticate '{"name": "root", "password": "secret"}' | sed 's/.*"token": *"\([^"]*\)".*/\1/'); post user/list '{}' | grep quorumd`)
}
