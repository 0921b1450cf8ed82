// The message browser.
import {path} from '../api.js';
import {bytes, count, indented, time} from '../format.js';
import {
  badge, button, code, column, dependent, dialog, fill, h, input, label, notice, select, table, values,
} from '../ui.js';

const maxKept = 2000; // messages in the browser's memory
const wanted = 50, maxPages = 20; // one search ends after this many messages or requests

const schema = field => field.schema != null && badge(`Schema ${field.schema}`, 'info');

function inspect(view, topic, m) {
  const part = (name, field) => [
    h('.row', h('b', name), h('span.muted', bytes(field.bytes)), schema(field)),
    field.text == null ? code(null) : h('pre', indented(field.text)),
  ];
  async function download() {
    const read = await view.api(path`../topics/${topic}/messages?partition=${m.partition}&offset=${m.offset}` +
      '&max_bytes=1');
    if (read?.messages[0].offset !== m.offset) throw new Error('The message has been deleted.');
    const data = Uint8Array.from(atob(read.messages[0].value), c => c.charCodeAt(0));
    const href = URL.createObjectURL(new Blob([data], {type: 'application/octet-stream'}));
    h('a', {href, download: `${topic}-${m.partition}-${m.offset}.bin`}).click();
    URL.revokeObjectURL(href);
  }
  dialog(`Partition ${m.partition}, offset ${m.offset}`, [
    h('p.muted', time(m.timestamp)), part('Key', m.key), part('Value', m.value),
    m.headers && [h('b', 'Headers'), h('pre', m.headers.map(([name, value]) => `${name}: ${value}`).join('\n'))],
  ], {action: m.value.text != null && 'Download value', dismiss: 'Close', submit: download});
}

const examples = {
  'value.customer.country == "DE"': 'A field of JSON, Avro or Protobuf',
  'value.cents >= 5000 && value.paid != true': 'Also <, <=, >, ||, ! and parentheses',
  'value.items[*].sku == "A-1"': 'Any element; [0] is the first',
  'value["first name"] contains "ann"': 'A part of the text, ignoring case',
  'key == "acme" || key.id == 7': 'The whole key, or a field of it',
  'key == 0x00ff': 'Binary data',
  'headers.trace-id != null': 'A missing header or field equals null',
  'value == null': 'Tombstones',
};

function explainFilters() {
  dialog('Filters on fields', h('dl', Object.entries(examples).map(([example, meaning]) =>
    [h('dt', code(example)), h('dd.muted', meaning)])), {dismiss: 'Close'});
}

// messages starts with the newest messages, or at an offset of a partition.
export function messages(view, topic, partition, offset) {
  let search;
  const from = select('from', {
    newest: 'Newest first', beginning: 'From the beginning', offset: 'From an offset', time: 'From a time',
    tail: 'Live tail',
  });
  if (offset) from.value = 'offset';
  const form = h('form.stack', {onsubmit(event) { event.preventDefault(); start(); }}, h('.row',
    label('Show', from),
    dependent(from, {
      offset: input('Offset', 'offset', {type: 'number', min: 0, required: true, value: offset}),
      time: input('Local time', 'time', {type: 'datetime-local', step: 1, required: true}),
    }),
    input('Partition', 'partition', {type: 'number', min: 0, placeholder: 'All', value: partition}),
    h('.grow.search', input('Key, value or header contains', 'filter', {type: 'search'}))),
  h('.row', h('.grow.search', input('Filter on fields', 'where', {
    type: 'search', class: 'source', spellcheck: 'false', placeholder: 'value.cents > 5000 && headers.source == "shop"',
  })), button('Examples', explainFilters), h('button.primary', 'Search')));
  const notices = h('.stack'), progress = h('.row.pager.muted', {hidden: true});
  const status = h('span.muted', {role: 'status'}), more = button('Load more', () => view.attempt(load));
  const pause = button('Pause', () => { search.paused = !search.paused; describe(); });
  const empty = h('span');
  const list = table('Messages', [
    column('Time', m => m.timestamp, (ms, m) => button(time(ms), () => inspect(view, topic, m), 'link')),
    column('Partition', m => m.partition, String, 'number'),
    column('Offset', m => m.offset, String, 'number'),
    column('Key', m => m.key.text ?? '', (_, m) => code(m.key.text?.slice(0, 100)), 'narrow'),
    column('Value', m => m.value.text ?? '',
      (_, m) => [schema(m.value), code(m.value.text?.slice(0, 300), 'tombstone')], 'wide'),
  ], {tools: [status, more, pause], empty});
  list.firstChild.after(progress);

  function describe() {
    const s = search;
    fill(status, s.live && !s.paused && s.body.cursor && badge('Live', 'good'),
      s.unavailable > 0 && badge(`${count(s.unavailable)} partitions unavailable`, 'warn'),
      s.busy && !s.live && 'Searching… ', `${count(s.rows.length)} shown, ${count(s.scanned)} read`,
      s.skipped > 0 && `, ${count(s.skipped)} skipped to keep up`);
    fill(empty, s.failed ? 'The search has failed.' : s.body.cursor ? 'No messages so far.' : 'Searching…');
    more.hidden = s.live || s.busy || !s.more;
    const filtered = s.body.filter || s.body.where;
    fill(progress, s.more ? `${count(s.remaining)} offsets have not been searched yet. Load more continues from here.` :
      s.remaining > 0 ? `${count(s.remaining)} offsets wait for an open transaction, and were not searched.` :
        s.unavailable > 0 ? 'The other partitions have been searched completely.' : 'The search is complete.',
    ).hidden = !filtered || s.live || s.busy || !s.body.cursor;
    fill(notices, s.opaque > 0 && notice('warn', `No fields were found in ${count(s.opaque)} of the records`,
      'Their key or value is not JSON, and has no schema that you may read. The filter takes their fields as null.'));
    fill(pause, s.paused ? 'Resume' : 'Pause').hidden = !s.live;
  }

  function add(s, page) {
    const order = s.live || s.body.from === 'newest' ? -1 : 1, merged = s.body.partition == null;
    s.rows = [...s.rows, ...page.messages].slice(-maxKept);
    s.body.cursor = page.cursor;
    s.failed = false;
    s.scanned += page.scanned;
    s.skipped += page.skipped;
    s.opaque += page.opaque;
    Object.assign(s, {more: page.more, remaining: page.remaining, unavailable: page.unavailable});
    list.show(s.rows.toSorted((a, b) => order * (merged && a.timestamp - b.timestamp || a.offset - b.offset)));
  }

  async function load() {
    const s = search;
    if (s.busy) return;
    s.busy = true;
    try {
      for (let pages = 0, found = 0; pages < maxPages && found < wanted; pages++) {
        describe();
        const page = await view.api(path`api/topics/${topic}/browse`, {body: s.body});
        if (s !== search) return;
        add(s, page);
        found += page.messages.length;
        if (s.live || !s.more) return;
      }
    } catch (error) {
      s.failed = true;
      throw error;
    } finally {
      s.busy = false;
      describe();
    }
  }

  function start() {
    const v = values(form), at = v.time ? new Date(v.time).getTime() : Number(v.offset ?? 0);
    const body = {
      from: v.from, at, filter: v.filter, where: v.where, partition: v.partition ? Number(v.partition) : null,
    };
    search = {body, live: v.from === 'tail', rows: [], scanned: 0, skipped: 0, opaque: 0};
    list.show([]);
    view.attempt(load);
  }

  from.addEventListener('change', () => form.checkValidity() && start());
  start();
  view.poll(() => search.live && !search.paused && view.attempt(load), 1000);
  return [form, notices, list];
}
