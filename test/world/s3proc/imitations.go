package s3proc

import "net/http"

// The functions of this file are for [Server.Fail]. They imitate other servers as their users describe them.

// LikeGoogle adds to Accept-Encoding before the server checks the signature, as the front end of Google Cloud Storage does.
// It also refuses the parameter x-id.
func LikeGoogle(r *http.Request) Fault {
	if r.URL.Query().Has("x-id") {
		return http.StatusBadRequest
	}
	r.Header.Set("Accept-Encoding", r.Header.Get("Accept-Encoding")+",gzip(gfe)")
	return None
}

// RefuseConditions responds to each conditional write with 501, as Backblaze B2 does.
func RefuseConditions(r *http.Request) Fault {
	if r.Header.Get("If-None-Match") != "" {
		return http.StatusNotImplemented
	}
	return None
}

// IgnoreConditions makes each conditional write succeed.
func IgnoreConditions(r *http.Request) Fault {
	if r.Header.Get("If-None-Match") == "" {
		return None
	}
	r.Header.Del("If-None-Match")
	r.Header.Del("Accept-Encoding") // the proxy can change it
	if err := Sign(r); err != nil {
		return http.StatusInternalServerError
	}
	return None
}
