package schema

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// rootFile is the file name of the schema being compiled.
const rootFile = "default"

type protobufSchema struct {
	file  protoreflect.FileDescriptor
	files *protoregistry.Files // file and its imports
	// identity is set if file does not say all that the schema does, because it was linked leniently.
	identity []byte
}

func compileProtobuf(sources []source, v *verdicts) (_ format, err error) {
	s := &protobufSchema{files: &protoregistry.Files{}}
	work := steps(maxLinkSteps)
	for _, src := range sources {
		if s.addBuiltin(src.name, "google/protobuf/") == nil {
			continue // other built-in files are already linked to this one
		}
		name := cmp.Or(src.name, rootFile)
		v.notAsNew, s.identity = nil, nil
		s.file, err = s.add(name, src.text)
		if err == nil {
			continue
		}
		l := lenientLinker{schema: s, strictErr: err, steps: &work}
		s.file, err = l.add(name, src.text)
		if err != nil {
			return nil, err
		}
		v.notAsNew, s.identity = l.notAsNew, l.identity
	}
	return s, nil
}

// addBuiltin makes a file available that needs no reference, if its name has the prefix.
func (s *protobufSchema) addBuiltin(name, prefix string) error {
	if _, err := s.files.FindFileByPath(name); err == nil {
		return nil
	}
	file, err := findBuiltin(name)
	if err != nil || !strings.HasPrefix(name, prefix) {
		return fmt.Errorf("import %q is not among the schema's references", name)
	}
	return s.files.RegisterFile(file)
}

func (s *protobufSchema) addImports(names []string) (err error) {
	for _, name := range names {
		if _, missing := s.files.FindFileByPath(name); missing != nil && confluentImports[name] != "" {
			_, err = s.add(name, confluentImports[name])
		} else {
			err = s.addBuiltin(name, "google/")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *protobufSchema) add(name, text string) (file protoreflect.FileDescriptor, err error) {
	if serialized, notBase64 := base64.StdEncoding.DecodeString(text); notBase64 == nil {
		file, err = s.linkDescriptor(name, serialized)
	} else {
		file, err = s.linkSource(name, text)
	}
	if err != nil {
		return nil, err
	}
	return file, s.files.RegisterFile(file)
}

func (s *protobufSchema) linkDescriptor(name string, serialized []byte) (protoreflect.FileDescriptor, error) {
	d, err := parseDescriptor(name, serialized)
	if err != nil {
		return nil, err
	}
	if err := s.addImports(d.Dependency); err != nil {
		return nil, err
	}
	return protodesc.NewFile(d, s.files)
}

func parseDescriptor(name string, serialized []byte) (*descriptorpb.FileDescriptorProto, error) {
	d := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{RecursionLimit: MaxDepth}).Unmarshal(serialized, d); err != nil {
		return nil, fmt.Errorf("neither Protobuf source nor a file descriptor: %w", err)
	}
	d.Name, d.SourceCodeInfo = &name, nil
	return d, checkProtobufNames(d)
}

// parseSource checks only the syntax and the limits. If report is set, it gets the errors of single declarations, and
// can return nil to ignore them.
func parseSource(name, text string, report reporter.ErrorReporter) (parser.Result, error) {
	if _, err := measureText([]byte(text)); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	if err := checkRepeatedFields(tree); err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, false, reporter.NewHandler(reporter.NewReporter(report, nil)))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	return parsed, checkProtobufNames(parsed.FileDescriptorProto())
}

// maxRepeatedFields limits the optional fields of a file that have the name of another one in their message.
const maxRepeatedFields = 100

// checkRepeatedFields applies maxRepeatedFields, because each such field needs a longer name for its implicit oneof.
func checkRepeatedFields(tree *ast.FileNode) error {
	repeated := 0
	return ast.Walk(tree, &ast.SimpleVisitor{DoVisitMessageNode: func(m *ast.MessageNode) error {
		seen := map[string]bool{}
		for _, declaration := range m.Decls {
			f, ok := declaration.(*ast.FieldNode)
			if !ok || !f.Label.IsPresent() || f.Label.Val != "optional" {
				continue
			}
			if seen[f.Name.Val] {
				repeated++
			}
			seen[f.Name.Val] = true
		}
		if repeated > maxRepeatedFields {
			return fmt.Errorf("more than %d optional fields repeat a name: rename them", maxRepeatedFields)
		}
		return nil
	}})
}

// checkProtobufNames limits full names, because each declaration holds a copy of its parent's.
func checkProtobufNames(d *descriptorpb.FileDescriptorProto) error {
	return walk.DescriptorProtos(d, func(name protoreflect.FullName, _ proto.Message) error {
		if len(name) > maxName {
			return fmt.Errorf("name %.40s... exceeds %d bytes", name, maxName)
		}
		return nil
	})
}

func (s *protobufSchema) linkSource(name, text string) (protoreflect.FileDescriptor, error) {
	parsed, err := parseSource(name, text, nil)
	if err != nil {
		return nil, err
	}
	tree, d, entries := parsed.AST(), parsed.FileDescriptorProto(), map[protoreflect.FullName]bool{}
	if err := s.addImports(d.Dependency); err != nil {
		return nil, err
	}
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		if message, ok := parsed.Node(m).(*ast.MessageNode); ok && removeMapEntryOption(message) {
			entries[name] = true
		}
		return nil
	})
	find := protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		if path == name {
			return protocompile.SearchResult{AST: tree}, nil
		}
		file, err := s.files.FindFileByPath(path)
		return protocompile.SearchResult{Desc: file}, err
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(find), MaxParallelism: 1}
	files, err := compiler.Compile(context.Background(), name)
	if err != nil {
		return nil, err
	}
	d = protodesc.ToFileDescriptorProto(files[0])
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		if message, ok := m.(*descriptorpb.DescriptorProto); ok && entries[name] {
			message.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
		}
		return nil
	})
	// Linking the serialized form drops the syntax tree, and gives both forms of a schema the same descriptor.
	serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	if err != nil {
		return nil, err
	}
	return s.linkDescriptor(name, serialized)
}

// removeMapEntryOption reports whether m had "option map_entry = true". Older versions of Confluent's Java serializer
// write a map as such a message type, which compilers accept only in a descriptor.
func removeMapEntryOption(m *ast.MessageNode) bool {
	before := len(m.Decls)
	m.Decls = slices.DeleteFunc(m.Decls, func(e ast.MessageElement) bool {
		o, ok := e.(*ast.OptionNode)
		return ok && len(o.Name.Parts) == 1 && o.Name.Parts[0].Value() == "map_entry" &&
			o.Val.Value() == ast.Identifier("true")
	})
	return len(m.Decls) < before
}

// canonical spells out JSON names, which only some compilers do. It sorts fields, because the Java serializer prints
// those in a oneof last.
func (s *protobufSchema) canonical() any {
	if s.identity != nil {
		return s.identity
	}
	d := protodesc.ToFileDescriptorProto(s.file)
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		if f, ok := m.(*descriptorpb.FieldDescriptorProto); ok {
			linked, _ := s.files.FindDescriptorByName(name)
			f.JsonName = new(linked.(protoreflect.FieldDescriptor).JSONName())
		}
		return nil
	})
	return marshalSorted(d)
}

// marshalSorted sorts the fields of d's messages in place, and serializes it.
func marshalSorted(d *descriptorpb.FileDescriptorProto) []byte {
	_ = walk.DescriptorProtos(d, func(_ protoreflect.FullName, m proto.Message) error { // never fails
		if m, ok := m.(*descriptorpb.DescriptorProto); ok {
			slices.SortStableFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int {
				return cmp.Compare(a.GetNumber(), b.GetNumber())
			})
		}
		return nil
	})
	serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	if err != nil {
		panic(err)
	}
	return serialized
}

// Serialized reports whether d is a Protobuf file descriptor, rather than source.
func (d Definition) Serialized() bool {
	_, err := base64.StdEncoding.DecodeString(d.Text)
	return d.Type == Protobuf && err == nil
}

// ProtobufText returns a Protobuf schema as source, or as a file descriptor in base64.
func (s *Schema) ProtobufText(serialized bool) (_ string, err error) {
	defer recoverError(&err)
	p := s.format.(*protobufSchema)
	d := protodesc.ToFileDescriptorProto(p.file)
	if serialized {
		b, err := proto.Marshal(d)
		return base64.StdEncoding.EncodeToString(b), err
	}
	d.SourceCodeInfo = &descriptorpb.SourceCodeInfo{}
	for i := range p.file.Messages().Len() {
		layOut(d.SourceCodeInfo, p.file.Messages().Get(i), []int32{fileMessagesTag, int32(i)})
	}
	file, err := protodesc.NewFile(d, p.files)
	if err != nil {
		return "", err
	}
	return (&protoprint.Printer{Compact: true}).PrintProtoToString(file)
}

// Field numbers in descriptor.proto.
const (
	fileMessagesTag  = 4
	messageFieldsTag = 2
	messageNestedTag = 3
)

// layOut gives the declarations of m line numbers. Otherwise the printer puts all fields first, and the implicit types
// of maps would change the indexes of nested messages.
func layOut(info *descriptorpb.SourceCodeInfo, m protoreflect.MessageDescriptor, path []int32) {
	place := func(suffix ...int32) {
		info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{
			Path: slices.Concat(path, suffix), Span: []int32{int32(len(info.Location) + 1), 0, 1},
		})
	}
	next := 0
	placeNested := func(end int) {
		for ; next < end; next++ {
			layOut(info, m.Messages().Get(next), slices.Concat(path, []int32{messageNestedTag, int32(next)}))
		}
	}
	place()
	for i := range m.Fields().Len() {
		if f := m.Fields().Get(i); (f.IsMap() || f.Kind() == protoreflect.GroupKind) && f.Message().Parent() == m {
			placeNested(f.Message().Index())
		}
		place(messageFieldsTag, int32(i))
	}
	placeNested(m.Messages().Len())
}
