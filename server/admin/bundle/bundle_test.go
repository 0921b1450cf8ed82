package bundle

import "testing"

func TestHideURLSecrets(t *testing.T) {
	for text, want := range map[string]string{
		`get https://u:p@ss@host/keys?token=x&y=z failed`: `get https://[hidden]@host/keys?[hidden] failed`,
		`"Get \"http://host/k?a=1\u0026b=2\": refused"`:   `"Get \"http://host/k?[hidden]\": refused"`,
		`"PLAINTEXT://a:1,CONTROLLER://b:2", "1@b:2"`:     `"PLAINTEXT://a:1,CONTROLLER://b:2", "1@b:2"`,
	} {
		if got := string(hideURLSecrets([]byte(text))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
