package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const (
	// sourceTimeout limits each request for the credentials of a role.
	sourceTimeout = 2 * time.Second
	// refreshPause is the shortest time between two attempts to get credentials.
	refreshPause = time.Second
	// expiryMargin is how long before their expiry credentials are no longer used, because a request takes time.
	expiryMargin = time.Second
)

// source is a place that may have credentials.
type source struct {
	name     string
	provider credentials.Provider
	// isAbsent reports whether an error means only that the operator does not use this source.
	isAbsent func(error) bool
}

// defaultSources returns the sources in the order of the AWS SDKs.
func defaultSources() []source {
	role := source{"the instance's role", &credentials.IAM{Client: &http.Client{Timeout: sourceTimeout}},
		func(error) bool { return true }}
	for _, name := range []string{ // The last that is set applies.
		"AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_WEB_IDENTITY_TOKEN_FILE",
	} {
		if os.Getenv(name) != "" {
			role.name, role.isAbsent = "the role of "+name, func(error) bool { return false }
		}
	}
	return []source{
		{"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", &credentials.EnvAWS{}, func(error) bool { return true }},
		{"the shared credentials file", &sharedProfile{}, lacksProfile},
		role,
	}
}

var errAssumedRole = errors.New("role_arn is not supported: give the profile keys or a credential_process instead")

// sharedProfile is the profile in the shared files. The library ignores role_arn, and returns empty keys without an
// error, so requests would have another identity than the profile names.
type sharedProfile struct{ credentials.FileAWSCredentials }

// RetrieveWithCredContext implements credentials.Provider.
func (p *sharedProfile) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	selected, dir := os.Getenv("AWS_PROFILE"), filepath.Join(os.Getenv("HOME"), ".aws")
	name := cmp.Or(selected, "default")
	files, err := ini.LooseLoad(cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(dir, "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(dir, "credentials")))
	applies := selected != "" || os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") == "" // which precedes the default profile
	assumes := func(section string) bool { return files.Section(section).HasKey("role_arn") }
	if err == nil && applies && (assumes(name) || assumes("profile "+name)) { // The library reports a bad file.
		return credentials.Value{}, fmt.Errorf("profile %q: %w", name, errAssumedRole)
	}
	value, err := p.FileAWSCredentials.RetrieveWithCredContext(c)
	if err == nil && selected != "" && value.AccessKeyID == "" {
		err = fmt.Errorf("profile %q has no keys: add them, or unset AWS_PROFILE to use the host's role", name)
	}
	return value, err
}

// lacksProfile reports whether the shared files do not define the default profile, and no other is selected.
func lacksProfile(err error) bool {
	_, isPath := errors.AsType[*fs.PathError](err) // as for the unreadable home directory of a service
	return os.Getenv("AWS_PROFILE") == "" && !errors.Is(err, errAssumedRole) &&
		(isPath || os.Getenv("HOME") == "" || err.Error() == `section "default" does not exist`)
}

// credentialsError is the failure of a source of credentials.
type credentialsError struct {
	source string
	cause  error
}

func (e *credentialsError) Error() string {
	return fmt.Sprintf("cannot get credentials from %s: %v: repair that source", e.source, e.cause)
}

// keyring is a credentials.Provider that stays with the first source that has had credentials, and uses them until they
// expire. The chain of minio-go 7.4.1 drops them at the first failed refresh, hides its error and stops signing.
type keyring struct {
	now func() time.Time

	mu         sync.Mutex
	sources    []source // only the chosen one, once there is one
	value      credentials.Value
	refreshing chan struct{} // closed when the attempt in progress ends; nil if there is none
	asked      string        // the name of the source that was asked last
	triedAt    time.Time     // the end of the last attempt
	failure    error         // of the last attempt
	absence    error         // why the last source had no credentials, while requests are anonymous
}

// IsExpired implements credentials.Provider. It makes the library ask for each request.
func (k *keyring) IsExpired() bool { return true }

// Retrieve implements credentials.Provider.
func (k *keyring) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider. It never waits: the library holds a lock during the call.
func (k *keyring) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.isValid():
		return k.value, nil
	case k.failure != nil:
		return credentials.Value{}, k.failure
	case k.absence != nil:
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return credentials.Value{}, &credentialsError{k.asked, errors.New("it has not responded with current ones")}
}

func (k *keyring) isValid() bool {
	expiry := k.value.Expiration
	return k.value.AccessKeyID != "" && (expiry.IsZero() || k.now().Add(expiryMargin).Before(expiry))
}

// prepare starts a refresh if one is due, and waits for it only if there are no valid credentials.
func (k *keyring) prepare(ctx context.Context) {
	k.mu.Lock()
	valid := k.isValid()
	// The provider is not safe for concurrent use, so it is asked only while no attempt runs.
	if k.refreshing == nil && k.now().Sub(k.triedAt) >= refreshPause && (!valid || k.sources[0].provider.IsExpired()) {
		k.refreshing = make(chan struct{})
		go k.refresh(k.sources, k.value.AccessKeyID != "")
	}
	done, isAnonymous := k.refreshing, k.absence != nil
	k.mu.Unlock()
	if done != nil && !valid && !isAnonymous {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// refresh asks the sources in turn, up to the first that has credentials or fails. A later one may be another identity.
func (k *keyring) refresh(sources []source, isChosen bool) {
	var value credentials.Value
	var failure, absence error
	for i, s := range sources {
		k.mu.Lock()
		k.asked = s.name
		k.mu.Unlock()
		var err error
		value, err = s.provider.RetrieveWithCredContext(nil)
		if err == nil && value.AccessKeyID != "" && value.SecretAccessKey != "" {
			sources, absence = sources[i:i+1], nil
			break
		}
		isAbsent := !isChosen && (err == nil || s.isAbsent(err))
		if err == nil {
			err = errors.New("it has none")
		}
		if !isAbsent {
			failure, absence = &credentialsError{s.name, err}, nil
			break
		}
		absence = fmt.Errorf("%s: %w", s.name, err)
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	if failure == nil && absence == nil {
		k.sources, k.value = sources, value
	}
	k.failure, k.absence, k.triedAt = failure, absence, k.now()
	close(k.refreshing)
	k.refreshing = nil
}

// problem returns why the store may reject a request: it is anonymous, or its credentials could not be refreshed.
func (k *keyring) problem() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.absence != nil {
		return fmt.Errorf("no credentials were found (%w)", k.absence)
	}
	return k.failure
}
