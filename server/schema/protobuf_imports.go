package schema

import (
	"context"
	"embed"
	"io"
	"io/fs"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// googleTypeSources holds google/type/*.proto. Serializers expect a registry to know these files, and send no
// references for them.
//
//go:embed google/type/*.proto
var googleTypeSources embed.FS

// googleTypes compiles googleTypeSources when a schema first needs one of them.
var googleTypes = sync.OnceValues(func() (*protoregistry.Files, error) {
	names, err := fs.Glob(googleTypeSources, "google/type/*.proto")
	if err != nil {
		return nil, err
	}
	open := func(name string) (io.ReadCloser, error) { return googleTypeSources.Open(name) }
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: open}),
	}
	compiled, err := compiler.Compile(context.Background(), names...)
	if err != nil {
		return nil, err
	}
	files := &protoregistry.Files{}
	for _, c := range compiled {
		// All schemas share the result, so it is linked again as a plain descriptor, which is immutable.
		file, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(c), protoregistry.GlobalFiles)
		if err != nil {
			return nil, err
		}
		if err := files.RegisterFile(file); err != nil {
			return nil, err
		}
	}
	return files, nil
})

// findBuiltin returns a file that is part of this program, such as google/protobuf/any.proto.
func findBuiltin(name string) (protoreflect.FileDescriptor, error) {
	if !strings.HasPrefix(name, "google/type/") {
		return protoregistry.GlobalFiles.FindFileByPath(name)
	}
	files, err := googleTypes()
	if err != nil {
		return nil, err
	}
	return files.FindFileByPath(name)
}

// confluentImports declares the types that Confluent's serializers import without a reference.
var confluentImports = map[string]string{
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/types/decimal.proto": `syntax = "proto3"; import public "confluent/type/decimal.proto";`,
	"confluent/type/variant.proto": `syntax = "proto3"; package confluent.type;
		message Variant { bytes metadata = 1; bytes value = 2; }`,
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta {
			string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4;
		}
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}
