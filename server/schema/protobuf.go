package schema

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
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
	for _, path := range d.OptionDependency {
		_ = s.addImports([]string{path}) // data does not depend on it, so serializers send no reference for it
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
func parseSource(name, text string, report reporter.ErrorReporter) (*parsedSource, error) {
	if _, err := measureText([]byte(text)); err != nil {
		return nil, err
	}
	text, lowered := lowerEdition(text)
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
	return &parsedSource{parsed, lowered}, checkProtobufNames(parsed.FileDescriptorProto())
}

// parsedSource is a file that is not linked yet.
type parsedSource struct {
	parser.Result
	lowered *edition2024 // nil for an earlier edition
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
	d, entries := parsed.FileDescriptorProto(), map[protoreflect.FullName]bool{}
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
			return parsed.compilerInput()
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
	parsed.restoreEdition(d)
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
	stripSourceFeatures(d)
	return marshalSorted(d)
}

// marshalSorted sorts the fields of d's messages in place, and serializes it.
func marshalSorted(d *descriptorpb.FileDescriptorProto) []byte {
	eachScope(d, func(m *descriptorpb.DescriptorProto) {
		sortBy(m.Field, (*descriptorpb.FieldDescriptorProto).GetNumber)
	})
	serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(d)
	if err != nil {
		panic(err)
	}
	return serialized
}

// metaOption matches the use of an option that confluent/meta.proto declares.
var metaOption = regexp.MustCompile(`\(\.?confluent\.\w+_meta\)`)

// portable replaces a descriptor with the one that was linked. To source it only adds the import that Confluent's
// converters omit: its other faults concern options and names that Java clients use.
func (s *protobufSchema) portable(text string) string {
	const meta = "confluent/meta.proto"
	_, notBase64 := base64.StdEncoding.DecodeString(text)
	switch lenient := s.identity != nil; {
	case notBase64 == nil && lenient:
		linked, err := s.print(true)
		if err == nil {
			return linked
		}
	case notBase64 == nil:
		return strings.NewReplacer("\r", "", "\n", "").Replace(text) // Java's decoder refuses line breaks
	case lenient && metaOption.MatchString(text) && !strings.Contains(text, meta):
		return text + "\nimport " + strconv.Quote(meta) + ";\n"
	}
	return text
}

// Serialized reports whether d is a Protobuf file descriptor, rather than source.
func (d Definition) Serialized() bool {
	_, err := base64.StdEncoding.DecodeString(d.Text)
	return d.Type == Protobuf && err == nil
}

// ProtobufText returns a Protobuf schema as source, or as a file descriptor in base64.
func (s *Schema) ProtobufText(serialized bool) (_ string, err error) {
	defer recoverError(&err)
	return s.format.(*protobufSchema).print(serialized)
}

func (s *protobufSchema) print(serialized bool) (string, error) {
	d := protodesc.ToFileDescriptorProto(s.file)
	if serialized {
		b, err := proto.Marshal(d)
		return base64.StdEncoding.EncodeToString(b), err
	}
	d.SourceCodeInfo = &descriptorpb.SourceCodeInfo{}
	for i := range s.file.Messages().Len() {
		layOut(d.SourceCodeInfo, s.file.Messages().Get(i), []int32{fileMessagesTag, int32(i)})
	}
	for i := range s.file.Enums().Len() {
		place(d.SourceCodeInfo, s.file.Enums().Get(i), []int32{fileEnumsTag, int32(i)})
	}
	assumeSourceFeatures(d)
	optionImports := d.OptionDependency
	d.Dependency, d.OptionDependency = append(d.Dependency, optionImports...), nil
	file, err := protodesc.FileOptions{AllowUnresolvable: true}.New(d, s.files) // an option import may be absent
	if err != nil {
		return "", err
	}
	text, err := (&protoprint.Printer{Compact: true}).PrintProtoToString(file)
	return raiseEdition(text, optionImports), err
}

// Field numbers in descriptor.proto.
const (
	fileMessagesTag  = 4
	fileEnumsTag     = 5
	messageFieldsTag = 2
	messageNestedTag = 3
	messageEnumsTag  = 4
)

// place gives a declaration the next line number.
func place(info *descriptorpb.SourceCodeInfo, d protoreflect.Descriptor, path []int32) {
	info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{
		Path: path, Span: []int32{int32(len(info.Location) + 1), 0, 1}, LeadingComments: visibilityComment(d),
	})
}

// layOut gives the declarations of m line numbers. Otherwise the printer puts all fields first, and the implicit types
// of maps would change the indexes of nested messages.
func layOut(info *descriptorpb.SourceCodeInfo, m protoreflect.MessageDescriptor, path []int32) {
	child := func(tag int32, i int) []int32 { return slices.Concat(path, []int32{tag, int32(i)}) }
	next := 0
	placeNested := func(end int) {
		for ; next < end; next++ {
			layOut(info, m.Messages().Get(next), child(messageNestedTag, next))
		}
	}
	place(info, m, path)
	for i := range m.Fields().Len() {
		if f := m.Fields().Get(i); (f.IsMap() || f.Kind() == protoreflect.GroupKind) && f.Message().Parent() == m {
			placeNested(f.Message().Index())
		}
		place(info, m.Fields().Get(i), child(messageFieldsTag, i))
	}
	placeNested(m.Messages().Len())
	for i := range m.Enums().Len() {
		place(info, m.Enums().Get(i), child(messageEnumsTag, i))
	}
}
