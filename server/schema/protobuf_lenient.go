package schema

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// lenientLinker links one file that protoc would refuse. Confluent's registry checks little more than the syntax, so
// converters write such files, and registries hold them.
//
// A new schema may have undeclared options, missing imports that no field needs, and enums with the same value names.
// None of these affects the encoding. Any other fault sets notAsNew, and linkSimplified removes it.
type lenientLinker struct {
	schema    *protobufSchema
	strictErr error
	steps     *steps // shared by all files of the schema

	identity  []byte
	notAsNew  error
	tolerated bool     // the file has a harmless fault, which strictErr may be about
	missing   []string // imports
}

// maxLinkSteps limits the work that is not proportional to the text. A step stands for a few nanoseconds.
const maxLinkSteps = 64 * maxSteps

func (l *lenientLinker) add(name, text string) (protoreflect.FileDescriptor, error) {
	d, err := l.parse(name, text)
	if err != nil {
		return nil, l.strictErr
	}
	needed := l.resolveTypes(d)
	l.identity = append(l.identity, marshalSorted(proto.CloneOf(d))...)
	eachOptions(d.ProtoReflect(), func(o protoreflect.Message, uninterpreted protoreflect.FieldDescriptor) {
		l.tolerated = l.tolerated || o.Has(uninterpreted)
		o.Clear(uninterpreted) // clients cannot load a descriptor that has them
	})
	l.tolerated = separateEnumValues(d) || l.tolerated || len(l.missing) > 0
	setImports(d, slices.DeleteFunc(slices.Clone(d.Dependency), func(path string) bool {
		return slices.Contains(l.missing, path)
	}))
	file, err := protodesc.NewFile(d, l.schema.files)
	if err != nil {
		l.refuseAsNew(err)
		setImports(d, slices.Concat(d.Dependency, needed))
		file, err = linkSimplified(d, l.schema.files)
	}
	if err != nil {
		return nil, l.notAsNew
	}
	return file, l.register(file)
}

// refuseAsNew prefers the compiler's error, which has a line number.
func (l *lenientLinker) refuseAsNew(err error) {
	if len(l.missing) > 0 {
		err = fmt.Errorf("%w; import %.200q is not among the schema's references", err, l.missing[0])
	} else if !l.tolerated {
		err = l.strictErr
	}
	l.notAsNew = cmp.Or(l.notAsNew, err)
}

// hyphenated matches a string, a comment, or a name with a hyphen. It also matches those that do not end, so that no
// text is scanned twice.
var hyphenated = regexp.MustCompile(
	`"(\\.|[^"\\])*"?|'(\\.|[^'\\])*'?|//.*|/\*(?s:.*?)(\*/|$)|\b[A-Za-z_][\w.]*-[\w.-]*`)

func (l *lenientLinker) parse(name, text string) (d *descriptorpb.FileDescriptorProto, err error) {
	if serialized, notBase64 := base64.StdEncoding.DecodeString(text); notBase64 == nil {
		d, err = parseDescriptor(name, serialized)
		if err == nil {
			l.addImports(d)
		}
		return d, err
	}
	parsed, err := parseSource(name, text, l.report)
	if err != nil {
		l.refuseAsNew(err)
		parsed, err = parseSource(name, hyphenated.ReplaceAllStringFunc(text, l.replaceHyphens), l.report)
	}
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretUnlinkedOptions(parsed.Result); err != nil {
		return nil, err
	}
	d = parsed.FileDescriptorProto()
	l.addImports(d)
	if strings.Contains(text, "_meta") {
		_ = l.schema.addImports([]string{"confluent/meta.proto"}) // if its names are taken, those declarations serve
	}
	l.interpretCustomOptions(d)
	parsed.restoreEdition(d)
	return d, nil
}

var fatalSourceError = regexp.MustCompile(`nesting depth|(syntax|edition) value|package (name|declaration)`)

// report ignores faults such as an invalid field number, which linkSimplified removes. After the other errors, the
// descriptor would be incomplete.
func (l *lenientLinker) report(err reporter.ErrorWithPos) error {
	l.steps.spend(err.GetPosition().Col / 4) // the parser scans the line to find the column
	if fatalSourceError.MatchString(err.Error()) {
		return err
	}
	l.refuseAsNew(err)
	return nil
}

func (l *lenientLinker) replaceHyphens(match string) string {
	if strings.ContainsAny(match[:1], `"'/`) {
		return match
	}
	l.identity = append(l.identity, match+" "...)
	return strings.ReplaceAll(match, "-", "_")
}

func (l *lenientLinker) addImports(d *descriptorpb.FileDescriptorProto) {
	if len(d.Dependency) > maxImports {
		panic(fmt.Errorf("more than %d imports", maxImports))
	}
	for _, path := range d.Dependency {
		if l.schema.addImports([]string{path}) != nil {
			l.missing = append(l.missing, path)
		}
	}
}

// maxImports leaves room for built-in and missing files beside the references.
const maxImports = 10 * MaxReferences

// setImports replaces d's imports, without repetitions. Those that were public stay so.
func setImports(d *descriptorpb.FileDescriptorProto, paths []string) {
	public := map[string]bool{}
	for _, i := range d.PublicDependency {
		if i >= 0 && int(i) < len(d.Dependency) {
			public[d.Dependency[i]] = true
		}
	}
	d.Dependency, d.PublicDependency, d.WeakDependency = nil, nil, nil
	seen := map[string]bool{}
	for _, path := range paths {
		if seen[path] {
			continue
		}
		seen[path] = true
		if public[path] {
			d.PublicDependency = append(d.PublicDependency, int32(len(d.Dependency)))
		}
		d.Dependency = append(d.Dependency, path)
	}
}

// eachOptions visits the options of every declaration in m, with their field uninterpreted_option.
func eachOptions(m protoreflect.Message, visit func(protoreflect.Message, protoreflect.FieldDescriptor)) {
	if uninterpreted := m.Descriptor().Fields().ByName("uninterpreted_option"); uninterpreted != nil {
		visit(m, uninterpreted)
		return
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				eachOptions(v.List().Get(i).Message(), visit)
			}
		default:
			eachOptions(v.Message(), visit)
		}
		return true
	})
}

// interpretCustomOptions encodes the options that other files declare, whether d imports them or not. Clients
// that fetch a descriptor need them: Confluent's tags select the fields to encrypt.
func (l *lenientLinker) interpretCustomOptions(d *descriptorpb.FileDescriptorProto) {
	decoder := prototext.UnmarshalOptions{Resolver: dynamicpb.NewTypes(l.schema.files), DiscardUnknown: true}
	eachOptions(d.ProtoReflect(), func(o protoreflect.Message, uninterpreted protoreflect.FieldDescriptor) {
		list := o.Get(uninterpreted).List()
		for i := range list.Len() {
			option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
			extension := l.searchScopes(protoreflect.FullName(d.GetPackage()), option.Name[0].GetNamePart(),
				func(name protoreflect.FullName) bool {
					_, err := decoder.Resolver.FindExtensionByName(name)
					return err == nil
				})
			value := o.New().Interface()
			if extension != "" && decoder.Unmarshal([]byte(optionText(extension, option)), value) == nil {
				proto.Merge(o.Interface(), value)
			}
		}
	})
}

// optionText returns a custom option in the text format.
func optionText(extension protoreflect.FullName, o *descriptorpb.UninterpretedOption) string {
	text := "[" + string(extension) + "]"
	for _, part := range o.Name[1:] {
		text += "{" + part.GetNamePart()
	}
	switch {
	case o.AggregateValue != nil:
		text += "{" + o.GetAggregateValue() + "}"
	case o.StringValue != nil:
		text += fmt.Sprintf(":%q", o.StringValue)
	case o.IdentifierValue != nil:
		text += ":" + o.GetIdentifierValue()
	case o.DoubleValue != nil:
		text += fmt.Sprint(":", o.GetDoubleValue())
	case o.NegativeIntValue != nil:
		text += fmt.Sprint(":", o.GetNegativeIntValue())
	default:
		text += fmt.Sprint(":", o.GetPositiveIntValue())
	}
	return text + strings.Repeat("}", len(o.Name)-1)
}

// searchScopes returns the full name that name has in scope or in the nearest scope around it, or "".
func (l *lenientLinker) searchScopes(
	scope protoreflect.FullName, name string, exists func(protoreflect.FullName) bool,
) protoreflect.FullName {
	name, absolute := strings.CutPrefix(name, ".")
	if len(name) > maxName {
		return ""
	}
	for ; !absolute && scope != ""; scope = scope.Parent() {
		full := scope + "." + protoreflect.FullName(name)
		l.steps.spend(strings.Count(string(full), ".") * (1 + len(full)/128)) // a lookup tries each prefix
		if exists(full) {
			return full
		}
	}
	if exists(protoreflect.FullName(name)) {
		return protoreflect.FullName(name)
	}
	return ""
}

// resolveTypes gives each field whose type exists its full name and kind. It returns the files that declare those
// types, whether d imports them or not.
func (l *lenientLinker) resolveTypes(d *descriptorpb.FileDescriptorProto) (files []string) {
	isEnum := map[protoreflect.FullName]bool{}                                             // has a key for each type
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		_, repeated := isEnum[name]
		_, message := m.(*descriptorpb.DescriptorProto)
		if _, enum := m.(*descriptorpb.EnumDescriptorProto); !repeated && (enum || message) {
			isEnum[name] = enum
		}
		return nil
	})
	exists := func(name protoreflect.FullName) bool {
		if _, ok := isEnum[name]; ok {
			return true
		}
		t := l.findImported(name)
		if t != nil {
			_, isEnum[name] = t.(protoreflect.EnumDescriptor)
			files = append(files, t.ParentFile().Path())
		}
		return t != nil
	}
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, m proto.Message) error { // never fails
		f, ok := m.(*descriptorpb.FieldDescriptorProto)
		if !ok || f.TypeName == nil {
			return nil
		}
		full := l.searchScopes(name.Parent(), f.GetTypeName(), exists)
		switch {
		case full == "":
			f.Type = nil
			return nil
		case isEnum[full]:
			f.Type = descriptorpb.FieldDescriptorProto_TYPE_ENUM.Enum()
		case f.GetType() != descriptorpb.FieldDescriptorProto_TYPE_GROUP:
			f.Type = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum()
		}
		f.TypeName = new("." + string(full))
		return nil
	})
	return files
}

// findImported returns a message or enum of the other files or of google/protobuf, or nil.
func (l *lenientLinker) findImported(name protoreflect.FullName) protoreflect.Descriptor {
	if builtin, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err == nil {
		_ = l.schema.addBuiltin(builtin.ParentFile().Path(), "google/protobuf/") // otherwise the type is not found
	}
	switch t, _ := l.schema.files.FindDescriptorByName(name); t.(type) {
	case protoreflect.MessageDescriptor, protoreflect.EnumDescriptor:
		return t
	}
	return nil
}

// register adds file to the schema's files. If it repeats a name of another file, it replaces that file.
func (l *lenientLinker) register(file protoreflect.FileDescriptor) error {
	err := l.schema.files.RegisterFile(file)
	if err == nil {
		return nil
	}
	l.refuseAsNew(err)
	files := &protoregistry.Files{}
	err = files.RegisterFile(file)
	others := slices.SortedFunc(l.schema.files.RangeFiles, func(a, b protoreflect.FileDescriptor) int {
		return cmp.Compare(a.Path(), b.Path())
	})
	for _, other := range others {
		_ = files.RegisterFile(other) // fails for the files that are replaced
	}
	l.schema.files = files
	return err
}
