package problem

import "github.com/quorumd/quorumd/agent/model/say"

// A certificate keeps a node out of the cluster, or hides the cluster's state from it.
var (
	CertificateUnusable = situation("CertificateUnusable", "", badCertificate, "certificates or a password prevent requests to etcd on {this node}",
		decide("Check etcd.ca_file, etcd.cert_file and etcd.username in quorumd.yaml. To see the error, run on {this node}", doctor))
	CAExpired    = unusable("CAExpiring", "the CA expired on {time}", "If this machine's clock is right, replace the CA, and then restart each etcd")
	LacksAddress = unusable("CertificateRejected", "{text}", "Give {this node} a certificate that also has its address")
	OtherCA      = unusable("CertificateRejected", "{text}", "Give all nodes the same file, and restart the agent where you have replaced it. If a cluster exists, use the file of its members")
	Rejected     = unusable("CertificateRejected", "{text}", "Replace that certificate. If it has the name that its member advertises, add this name to etcd.member_names")
	TooEarly     = unusable("ClockWrong", "{text}", "Compare the time of {this node} with the other nodes, and correct the wrong clock")

	FileInvalid      = unusable("CertificateInvalid", "the certificate {file} cannot be used[: {error}]", replaceFile)
	FileExpired      = unusable("CertificateExpiring", "the certificate {file} expired on {time}", replaceFile)
	PresentedInvalid = unusable("CertificateInvalid", presented+" cannot be used[: {error}]", replacePresented+" on {this node}")
	PresentedExpired = unusable("CertificateExpiring", presented+" expired on {time}", replacePresented+" on {this node}")
)

const (
	presented        = "the certificate that etcd presents at {file}"
	replaceFile      = "Replace this file on {this node}, and the agent reads it again"
	replacePresented = "Replace the file in etcd's setting {name}"
)

func unusable(reason string, cause, do say.Phrase) *Problem {
	return CertificateUnusable.because(reason, cause, decide(do+". For details, run", explain+say.Phrase(reason)))
}

// The warnings about certificates. In those about an end, {text} is Expires or Expired.
var (
	CertificateRejected = warning("CertificateRejected", Fails, badCertificate, "{text}", none).
				explained("The agent rejects the certificate of etcd or of another agent, or a certificate of this node lacks the address that a new member needs. The agents do not remove members or restart etcd because of that.", "Run `quorumd status`, which shows the host and the cause. A certificate must be from the configured CA, and valid for the node's IP address. For a member that existed before quorumd, the host name that it advertises is enough, if DNS resolves this name to that address. A new node learns such names from `etcd.member_names`. Replace a wrong certificate on its node. No restart is needed. If the agents issue the certificates, all nodes need the same CA in `certificates.ca`.")
	CertificateInvalid = warning("CertificateInvalid", Fails|Outage, badCertificate, "{file} cannot be used[: {error}]", none).
				explained("A certificate file of this node is missing or invalid, or the other side would refuse it. Open connections can hide that, so the agent does not restart etcd, and does not reboot. If it cannot read the file, it keeps using the earlier content.", "Run `quorumd status`, which shows the file and the error. Correct the file. The certificate must belong to its key, be from the CA, and have the right usages (docs/tls.md, What the certificates must contain). The agent reads the file at the next connection, without a restart.")
	CertificateRefused = CertificateInvalid.or("{file} {text}", decide("Replace it, and the agent reads it again", ""))
	CertificateChanged = CertificateInvalid.or("{file} has changed and cannot be used[ ({error})][; the agent keeps using the old content]", none)

	CertificateRenewal = warning("CertificateRenewal", Outage, badCertificate, "{file}[, valid until {time},] cannot be renewed[: {error}]", none).
				explained("The agent issues the certificates of this node, but cannot renew them. The old certificates still work, but their renewal is overdue, or the certificate of etcd's gateway is still missing.", "Run `quorumd status`, which shows the error. Check that the instance role can read the SSM parameter in `certificates.ca`, and that the clock of the machine is right.").
				onStatic("", "Run `quorumd status`, which shows the error. Check that the file in `certificates.ca` is the same as on the other nodes, and that the clock of the machine is right.")
	NotIssued = CertificateRenewal.or("{file} cannot be issued[: {error}]", none)

	CertificateExpiring = warning("CertificateExpiring", Outage, badCertificate, "{file} {text}", decide("Replace it, and the agent reads it again", "").withOwner(ownerRenews)).
				explained("A certificate of this node, or one that its etcd presents, expires soon, or has expired. The CAs in its chain count, too. The warning begins in the last quarter of the lifetime, and at most a week before the end. If etcd has an owner, it begins up to four weeks before, and also covers the certificate with which Kubernetes' API server connects to etcd. After it has expired, connections fail. The agents do not remove members or restart etcd because of that.", "Replace the certificate file and its key. The agent and etcd read them at the next connection, without a restart.").
				withOwner("With kubeadm, run `kubeadm certs renew all`, and restart the static pods (docs/kubernetes.md, Restart etcd, or renew its certificates). Otherwise replace the certificate file and its key.")
	PresentedExpiring = CertificateExpiring.or(presented+" {text}", decide(replacePresented, ""))
	APIServerExpiring = CertificateExpiring.or("the API server's certificate for etcd, {file}, {text}", ownerRenews)
	ownerRenews       = stepsIn("Let etcd's owner renew it", "CertificateExpiring")

	CAExpiring = warning("CAExpiring", 0, badCertificate, "the CA in {file} {text}, and all certificates end with it",
		decide("For the steps, run", "quorumd ca --help").withOwner(stepsIn("Renew the CA yourself, because kubeadm does not", "CAExpiring"))).
		explained("The CA with which the agents or etcd's owner issue the certificates expires soon, or has expired. The warning begins in the last quarter of its lifetime, and at most a year before the end. All certificates end with it, and then no new connection works.", "Replace the CA. `quorumd ca --help` lists the steps. If it has already expired, restart each etcd with `systemctl` after `quorumd ca replace`, and give each application a new certificate and the new CA.").
		withOwner("`kubeadm certs renew all` renews no CA. Sign a new certificate for the CA's key, and copy it to each node. Then restart etcd and the API server on one node after the other (docs/runbook.md, Renew kubeadm's CA for etcd).")
	CAHasExpired = CertificateExpiring.or(CAExpiring.Cause, CAExpiring.Step)
	CANotLoaded  = warning("CANotLoaded", 0, kubeadmsCA, "etcd on {this node} has not read the new CA in {file}",
		decide("Let etcd's owner restart etcd and the API server on {this node}, with the steps in", ownersSteps)).
		explained("etcd has an owner, and its CA file has a certificate that was issued after etcd's start. etcd and Kubernetes' API server read that file only at their start, so their connections still end with the old CA.", "Restart etcd and the API server on one node after the other (docs/kubernetes.md, Restart etcd, or renew its certificates).")

	OldCAAccepted = warning("OldCAAccepted", 0, badCertificate, "{text}", none).
			explained("`quorumd ca replace` has begun to replace the CA, and certificates of the old CA still have access. Or the members still accept a CA that has only signed theirs. The warning ends when new connections show that no member accepts them. That must happen before the old CA expires.", "Run `quorumd ca status`, which names the members and applications that still use the old CA. Give each of these applications a new certificate, and restart it. Then run `quorumd ca finish`. A CA that has only signed the cluster's needs other steps (docs/tls.md, An intermediate CA).")
	AncestorAccepted = OldCAAccepted.or("each certificate of {text} has access, although that CA has only signed the cluster's",
		decide("For the steps that end it, run", "quorumd docs tls an-intermediate-ca"))
	OldCAStored = warning("OldCAStored", 0, badCertificate, "{text}", none).
			explained("No member accepts the old CA, but the place from which new nodes read the CA still has it. A new node that reaches no other agent would accept it again, for example after the loss of all nodes.", "On your own computer, run the command `quorumd ca forget` from the warning, with the flags of `quorumd ca replace`. If the CA is in a file, then give each machine that file, for example with the script of `quorumd init --nodes`.")

	ClientCertificateExpiring = warning("ClientCertificateExpiring", Outage, badCertificate, "the certificate of {name} {text}",
		decide("Issue it again on a member, and replace the application's file; if it is no longer used, run", given)).
		explained("The certificate that `quorumd certificate` has issued for an application expires soon, or has expired. The application keeps working on its open connections, and fails at the next reboot or replacement of a member.", "Run `quorumd status`, which shows the name. On a member, run `quorumd certificate NAME`, with `--gateway` if it had that, and replace the application's file. If the application no longer uses this certificate, run `quorumd certificate NAME --forget`.")

	GatewayOpen = warning("GatewayOpen", 0, firstSteps, gateway+"serves requests without a login, as the user in etcd's own certificate", none).
			explained("Authentication is on, but etcd's HTTP gateway on this node serves requests without a login, or the agent cannot try whether it does. The gateway forwards each request with a certificate of etcd, and etcd takes the common name of that certificate for the user. So each client with a certificate without a common name has the permissions of that user. The agent needs such a certificate for its try. The warning ends when a try after etcd's restart is refused.", "Run `quorumd status` on that node, which names the steps. If the agents issue the certificates, run `quorumd restart --all`. Otherwise issue a client certificate without a common name, give it to etcd as `ETCD_CLIENT_CERT_FILE` and `ETCD_CLIENT_KEY_FILE`, and restart etcd. If no client uses the gateway, you can set `ETCD_ENABLE_GRPC_GATEWAY` to `false` instead.").
			withOwner("Run `quorumd status` on that node, which names the flags that etcd needs. Then let etcd's owner restart one member at a time: `quorumd explain EtcdHasOwner` has the steps.")
	GatewayNoCertificate = GatewayOpen.or(mayBeOpen+", because it has no certificate without a common name", none)
	GatewayUntried       = GatewayOpen.or(mayBeOpen+"[: {error}]", decide("Correct that, and to try again at once, run", newAgent))
	CloseOnAllNodes      = closeGateway("restart etcd", restartAll)
	CloseOnThisNode      = closeGateway("restart etcd on {this node}", "quorumd restart")
	CloseWithOutage      = closeGateway("restart etcd, which interrupts a cluster of this size", restartEtcd)
)

const (
	Expires say.Phrase = "expires on {time}"
	Expired say.Phrase = "expired on {time}"
	WithCA  say.Phrase = "{text} with its CA {name}"

	// Prepare has the changes of etcd's settings after which a restart closes the gateway.
	Prepare say.Phrase = "prepare etcd's next start<: {text}>"

	gateway   = "etcd's HTTP gateway on {this node} "
	mayBeOpen = gateway + "may serve requests without a login, and the agent cannot try that"
)

// closeGateway returns a step that can begin with a change of etcd's settings.
func closeGateway(do, command say.Phrase) *Step {
	const setup = "[{text}; then ]"
	return decide(setup+do, command).withOwner(decide(setup+"let etcd's owner restart one member at a time, with the steps in", ownersSteps))
}
