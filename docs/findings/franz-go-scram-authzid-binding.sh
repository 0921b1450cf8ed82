#!/usr/bin/env bash
# franz-go 1.22.2, package sasl/scram.
#
# RFC 5802 requires the c= attribute of the client's final message to repeat the GS2 header of its first. franz-go
# always sends the header without an authorization ID, so a server that compares the two (here xdg-go/scram 1.4.0)
# rejects the correct password whenever Auth.Zid is set.
#
# Needs Go. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"

	franz "github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/xdg-go/scram"
)

func main() {
	user, _ := scram.SHA256.NewClient("alice", "password", "")
	server, _ := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) {
		return user.GetStoredCredentialsWithError(scram.KeyFactors{Salt: "salt", Iters: 4096})
	})
	for _, zid := range []string{"", "alice"} {
		mechanism := franz.Auth{Zid: zid, User: "alice", Pass: "password"}.AsSha256Mechanism()
		client, first, _ := mechanism.Authenticate(context.Background(), "")
		conversation := server.NewConversation()
		challenge, _ := conversation.Step(string(first))
		_, final, _ := client.Challenge([]byte(challenge))
		_, err := conversation.Step(string(final))
		fmt.Printf("Zid %q: %v\n", zid, err)
	}
}
GO
go mod init finding >&2
go get github.com/twmb/franz-go/pkg/sasl/scram@v1.22.2 github.com/xdg-go/scram@v1.4.0 >&2
want='Zid "": <nil>
Zid "alice": channel binding mismatch: expected 6e2c613d616c6963652c, got 6e2c2c'
got=$(go run .)
echo "$got"
[ "$got" = "$want" ]
