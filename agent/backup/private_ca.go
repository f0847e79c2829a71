package backup

import (
	"crypto/x509"
	"fmt"
	"os"
)

// caBundle is the SDK's variable for a file with the CAs of a server. They replace those of the system.
const caBundle = "AWS_CA_BUNDLE"

// explainCABundle returns why the file in caBundle cannot be used, because the SDK's own error does not
// name the variable. If the file is not the cause, it returns the SDK's error.
func explainCABundle(sdk error) error {
	file := os.Getenv(caBundle)
	if file == "" {
		return sdk
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("read the file in %s: %w", caBundle, err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(data) {
		return fmt.Errorf("%s names %s, which has no certificate in PEM", caBundle, file)
	}
	return sdk
}

// unknownCA adds advice to the error about a server whose CA is unknown.
func unknownCA(err error) error {
	if file := os.Getenv(caBundle); file != "" {
		return fmt.Errorf("the server's CA is not in %s, the file that %s names: %w", file, caBundle, err)
	}
	return fmt.Errorf("the server's CA is unknown; for a private CA, set %s in the agent's unit to a file with its certificate: %w", caBundle, err)
}
