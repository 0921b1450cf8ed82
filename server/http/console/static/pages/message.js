// One record in full.
import {path} from '../api.js';
import {bytes, count, indented, time} from '../format.js';
import {badge, button, column, data, dialog, fill, h, notice, table} from '../ui.js';

export const schema = field => field.schema != null && badge(`Schema ${field.schema}`, 'info');

function save(name, content) {
  const href = URL.createObjectURL(new Blob([content], {type: 'application/octet-stream'}));
  h('a', {href, download: name}).click();
  URL.revokeObjectURL(href);
}

function describe(m) {
  const part = (name, field) => [
    h('.row', h('b', name), h('span.muted', bytes(field.bytes)), schema(field)),
    h('', data({...field, text: field.text && indented(field.text)}, 'null', 'pre')),
  ];
  const headers = m.headers ?? [], isCut = [m.key, m.value, ...headers.flat()].some(field => field.cut);
  return [
    (isCut || headers.length < m.header_count) &&
      notice('info', 'Only a part of this record is shown', 'Download record has all of it.'),
    part('Key', m.key), part('Value', m.value),
    m.header_count > 0 && table(`${count(m.header_count)} headers`, [
      column('Name', ([name]) => name.text, (_, [name]) => data(name), 'few'),
      column('Value', ([, value]) => value.text ?? '', (_, [, value]) => data(value), 'prose'),
    ]).show(headers),
  ];
}

// inspect shows a row of the message browser, which has only the start of its key and value.
export async function inspect(view, topic, m) {
  const content = h('.stack', h('span.muted', 'Loading…')), failure = h('.stack', {role: 'alert'});
  const at = path`partition=${m.partition}&offset=${m.offset}`, file = `${topic}-${m.partition}-${m.offset}`;
  const report = error => fill(failure, notice('bad', error.message));
  async function read() {
    const stored = (await view.api(path`../topics/${topic}/messages?max_bytes=1&` + at))?.messages[0];
    if (stored?.offset !== m.offset) throw new Error('The message has been deleted.');
    return stored;
  }
  const whole = button('Download record', () => read().then(r => save(`${file}.json`, JSON.stringify(r)), report));
  dialog(`Partition ${m.partition}, offset ${m.offset}`, [
    h('.row', h('p.muted.grow', time(m.timestamp)), whole), failure, content,
  ], {
    action: m.value.text != null && 'Download value', dismiss: 'Close',
    submit: async () => save(`${file}.bin`, Uint8Array.from(atob((await read()).value), c => c.charCodeAt(0))),
  });
  fill(content, describe(await view.api(path`api/topics/${topic}/message?` + at).catch(error => report(error) && m)));
}
