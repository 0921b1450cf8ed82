package schema

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
)

// The digests are those of the descriptors in google.golang.org/genproto v0.0.0-20250603155806-513f23925822.
func TestGoogleTypes_MatchPublishedDescriptors(t *testing.T) {
	for name, want := range map[string]string{
		"calendar_period": "cddbf48de68fb7b6686cd761705d7d638123cee91c857e3d0c26e43896d4b9ae",
		"color":           "1f7988dac2a0e8afd7b2bbb3744b6533cba9360bc9fba5a4a29602127302e426",
		"date":            "72fb885810b6f82c7710097ff317ff19250ffbdac4307227328224e1ab5db92f",
		"datetime":        "35f95ae3dfd52b09b1e79972a092a12748f707f8fd86c6963b263abcd4def275",
		"dayofweek":       "20f897f270625f982e0703983058eab99bcaf74af6472a260010a7bb30991cc2",
		"decimal":         "fa52eb9814bbbdde765a8126254318a84ef21c34617abc1fadf3ad031bdb03da",
		"expr":            "c5d3aa5b7c81ebeab008bade7c625414c45c1d47180f27112ec197c70a3f1105",
		"fraction":        "3438694899d75fe88bd509ca7301f4219fa94d959f6e363a508b523a5a30b35f",
		"interval":        "2d0c645f0e0430b2f48384793f0b48385fdaa2d6ab18ac8e70aded5ce83fc72c",
		"latlng":          "810ee4472d5572d1a96dcb04fb3f13ee175839a707abe7eac4f7201c752837f5",
		"localized_text":  "9a68caf44ab61c0a571fc4b48cc45cef4d79807119c8ec06943582a344f3a2b1",
		"money":           "610131d55cc3a38ccda683582a5c0a9e2112ca5128dae8d7a38bbc9a63a69e83",
		"month":           "b1b2c8210f218741b30fa61a3251d98b3e1cd502530904874508e58291645e0f",
		"phone_number":    "ce733d046a8650680b215e4fbc9fc5c0f8531cf5eb4c99ba970cd51a8c0b50a0",
		"postal_address":  "c9bc56dc6fe5dd494777229c7a86c508029503f05e7b90ee7cd143afebbda5cc",
		"quaternion":      "cbfb35b9f7b5f60d53afa1c17530218a86178e9837d232a86861e6a0f6deb73f",
		"timeofday":       "1a09b3b33762766584976c9f28d5ce7f570d6eebba164b500a52b7bf0ce608c7",
	} {
		path := "google/type/" + name + ".proto"
		s := mustCompile(t, Protobuf, fmt.Sprintf(`syntax = "proto3"; import %q; message M {}`, path))
		imported := s.format.(*protobufSchema).file.Imports().Get(0).FileDescriptor
		serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(imported))
		if got := fmt.Sprintf("%x", sha256.Sum256(serialized)); err != nil || got != want {
			t.Errorf("%s has digest %s (%v), want %s", path, got, err, want)
		}
	}
}

func TestGoogleTypes_Decode(t *testing.T) {
	s := mustCompile(t, Protobuf, `syntax = "proto3";
		import "google/type/datetime.proto"; import "google/protobuf/duration.proto";
		message M { google.type.DateTime at = 1; google.protobuf.Duration took = 2; }`)
	const framing = "\x00\x00\x00\x00\x01\x00" // magic, schema ID and message index
	_, payload, err := Split([]byte(framing+"\x0a\x06\x10\x07\x42\x02\x08\x3c\x12\x02\x08\x05"), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := s.Decode(payload, MaxDecodeBytes)
	const want = `{"at":{"month":7,"utc_offset":"60s"},"took":"5s"}`
	if got := strings.ReplaceAll(string(text), " ", ""); err != nil || got != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}
