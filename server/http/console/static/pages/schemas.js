// The schema registry, through its REST API.
import {path} from '../api.js';
import {difference} from '../diff.js';
import {count, indented, indentedProtobuf} from '../format.js';
import {listing} from '../listing.js';
import {
  badge, button, code, column, confirmDeletion, dialog, h, input, label, link, numeric, select, table, tile,
} from '../ui.js';

export const title = 'Schemas';
export const icon = 'M9 3C4 3 9 12 3 12c6 0 1 9 6 9M15 3c5 0 0 9 6 9-6 0-1 9-6 9';

const listed = 200;
const types = {AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema'};
const levels = ['BACKWARD', 'FORWARD', 'FULL'].flatMap(level => [level, `${level}_TRANSITIVE`]).concat('NONE');
const typeOf = schema => schema.schemaType ?? 'AVRO';
const textOf = schema => (typeOf(schema) === 'PROTOBUF' ? indentedProtobuf : indented)(schema.schema);
const subjectLink = subject => link(path`#/schemas/${subject}`, subject);

// register asks for a new subject, or for the version that follows base. That keeps the references of base.
function register(view, base) {
  const type = Object.assign(select('type', types), {value: typeOf(base ?? {})});
  dialog(base ? `Add a version to ${base.subject}` : 'Register a schema', [
    !base && input('Subject', 'subject', {required: true, placeholder: 'orders-value'}), label('Type', type),
    label('Schema', h('textarea.source', {name: 'schema', rows: 14, required: true, spellcheck: 'false'},
      base && textOf(base))),
    h('p.muted', 'The registry refuses a schema that is incompatible with the subject.'),
  ], {
    action: 'Register',
    async submit({subject = base.subject, type, schema}) {
      if (!base) subject = subject.trim(); // The registry would keep a space, and no topic would match.
      if (!base && /\p{Cf}/u.test(subject)) throw new Error('The subject has an invisible character: type it again.');
      const body = {schemaType: type, schema, references: base?.references};
      await view.api(path`../subjects/${subject}/versions`, {body});
      view.open(path`#/schemas/${subject}`);
    },
  });
}

// setCompatibility changes the level of a subject or, without one, the default.
function setCompatibility(view, current, subject) {
  const url = subject ? path`../config/${subject}` : '../config';
  const level = Object.assign(select('level', Object.fromEntries(levels.map(l => [l, l]))), {value: current});
  dialog(subject ? `Change the compatibility of ${subject}?` : 'Change the default compatibility?', [
    label('Level', level), h('p.muted', 'It applies to the versions that are registered from now on.'),
  ], {
    action: 'Apply',
    submit: ({level}) => view.api(url, {method: 'PUT', body: {compatibility: level}}).then(() => view.reload()),
  });
}

export function render(view, subject, version, base) {
  if (subject) return renderSubject(view, subject, version, base);
  const list = listing(view, 'Subjects', [
    column('Subject', s => s.subject, subjectLink),
    column('Type', s => types[typeOf(s)], type => badge(type)),
    numeric('Latest version', s => s.version, String),
    numeric('Schema ID', s => s.id, String),
    numeric('References', s => s.references?.length ?? 0),
  ], async prefix => {
    const subjects = prefix.startsWith(':') ? prefix : `:*:${prefix}`; // in all contexts, unless it names one
    const rows = await view.api(path`../schemas?latestOnly=true&limit=${listed + 1}&subjectPrefix=${subjects}`);
    return {rows: rows.slice(0, listed), total: rows.length > listed ? Infinity : rows.length};
  }, {sort: 0, placeholder: 'Filter by prefix', interval: 15000, empty: 'There are no schemas that you may see.'});
  const compatibility = async () => setCompatibility(view, (await view.api('../config')).compatibilityLevel);
  view.show({title, actions: [
    view.onCluster('ALTER_CONFIGS', button('Default compatibility', () => view.attempt(compatibility))),
    view.offer('WRITE', 'TOPIC', '', button('Register schema', () => register(view), 'primary')),
  ]}, list);
}

// differences compares the text of two versions, and each of their other parts that differs.
function differences(...schemas) {
  const json = value => value && JSON.stringify(value, null, 2);
  const parts = {
    Type: s => types[typeOf(s)], Schema: textOf,
    References: s => s.references?.map(r => `${r.name}: ${r.subject}, version ${r.version}`).join('\n'),
    Metadata: s => json(s.metadata), Rules: s => json(s.ruleSet),
  };
  return Object.entries(parts).map(([part, text]) => {
    const [before, after] = schemas.map(s => ({name: `Version ${s.version}, schema ID ${s.id}`, text: text(s) ?? ''}));
    return (part === 'Schema' || before.text !== after.text) && difference(part, before, after);
  });
}

// renderSubject shows a version or, with the number of a base version, its differences from that.
async function renderSubject(view, subject, version = 'latest', base = '') {
  const url = path`../subjects/${subject}`, heading = {title: subject, parent: link('#/schemas', title)};
  view.show(heading);
  const [numbers, schema, {compatibilityLevel}, baseSchema] = await Promise.all([
    view.api(`${url}/versions`), view.api(url + path`/versions/${version}`),
    view.api(path`../config/${subject}?defaultToGlobal=true`), base && view.api(url + path`/versions/${base}`),
  ]);
  const options = list => Object.fromEntries(list.map(n => [n, `Version ${n}`]));
  const others = numbers.filter(n => n !== schema.version);
  const versions = select('version', options(numbers)), bases = select('base', options(others));
  bases.prepend(h('option', {value: ''}, others.length ? 'Nothing' : 'No other version'));
  const onchange = () => view.open(path`#/schemas/${subject}/${versions.value}` +
    (bases.value && bases.value !== versions.value ? `/${bases.value}` : ''));
  Object.assign(versions, {value: schema.version, onchange});
  Object.assign(bases, {value: base, disabled: others.length === 0, onchange});
  const remove = () => confirmDeletion(subject, 'This soft-deletes every version. Existing records stay readable.',
    () => view.api(url, {method: 'DELETE'}).then(() => view.open('#/schemas')));
  const references = schema.references?.length > 0 && table('References', [
    column('Name', r => r.name, name => code(name)),
    column('Subject', r => r.subject, (name, r) => link(path`#/schemas/${name}/${r.version}`, name)),
    numeric('Version', r => r.version, String),
  ]).show(schema.references);
  // A subject has the ACLs of its topic. In a context, it can have those of either of two.
  const topic = subject.startsWith(':') ? '' : subject.replace(/-(key|value)$/, '');
  const offer = (operation, element) => view.offer(operation, 'TOPIC', topic, element);
  view.show({...heading, actions: [
    offer('WRITE', button('Add version', () => register(view, schema))),
    offer('ALTER_CONFIGS', button('Compatibility', () => setCompatibility(view, compatibilityLevel, subject))),
    offer('DELETE', button('Delete subject', remove, 'bad')),
  ]},
  h('.tiles', tile('Type', types[typeOf(schema)]), tile('Versions', count(numbers.length)),
    tile('Schema ID', schema.id), tile('Compatibility', compatibilityLevel.toLowerCase().replace('_', ' '))),
  h('.row', label('Show', versions), label('Compare with', bases)),
  base ? differences(baseSchema, schema) :
    [h('section.card', h('.row', h('h2', 'Schema')), h('pre.whole', textOf(schema))), references]);
}
