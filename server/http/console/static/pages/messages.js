// The message browser.
import {path} from '../api.js';
import {count, time} from '../format.js';
import {
  badge, button, code, column, data, dependent, dialog, fill, h, input, label, notice, select, table, values,
} from '../ui.js';
import {inspect, schema} from './message.js';

const maxKept = 2000; // messages in the browser's memory
const wanted = 50, maxPages = 20; // one search ends after this many messages or requests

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

// messages starts with the search in the address, at an offset of a partition, or with the newest messages.
export function messages(view, topic, partition, offset) {
  let search;
  const modes = {
    newest: 'Newest first', beginning: 'From the beginning', offset: 'From an offset', time: 'From a time',
    tail: 'Live tail',
  };
  const given = view.query.has('from') ? Object.fromEntries(view.query) : {from: offset && 'offset', partition, offset};
  const from = Object.assign(select('from', modes), {value: Object.hasOwn(modes, given.from) ? given.from : 'newest'});
  const localTime = given.time && time(Number(given.time)).replace(' ', 'T');
  const form = h('form.stack', {onsubmit(event) { event.preventDefault(); start(); }}, h('.row',
    label('Show', from),
    dependent(from, {
      offset: input('Offset', 'offset', {type: 'number', min: 0, required: true, value: given.offset}),
      time: input('Local time', 'time', {type: 'datetime-local', step: 1, required: true, value: localTime}),
    }),
    input('Partition', 'partition', {type: 'number', min: 0, placeholder: 'All', value: given.partition}),
    h('.grow.search', input('Key, value or header contains', 'filter', {type: 'search', value: given.filter}))),
  h('.row', h('.grow.search', input('Filter on fields', 'where', {
    type: 'search', class: 'source', spellcheck: 'false', placeholder: 'value.cents > 5000 && headers.source == "shop"',
    value: given.where,
  })), button('Examples', explainFilters), h('button.primary', 'Search')));
  const notices = h('.stack'), progress = h('.row.pager.muted', {hidden: true});
  const status = h('span.muted', {role: 'status'}), more = button('Load more', () => view.attempt(load));
  const pause = button('Pause', () => { search.paused = !search.paused; describe(); });
  const empty = h('span');
  const list = table('Messages', [
    column('Time', m => m.timestamp, (ms, m) => button(time(ms), () => inspect(view, topic, m), 'link')),
    column('Partition', m => m.partition, String, 'number'),
    column('Offset', m => m.offset, String, 'number'),
    column('Key', m => m.key.text ?? '', (_, m) => data(m.key), 'narrow'),
    column('Value', m => m.value.text ?? '',
      (_, m) => [schema(m.value), data(m.value, 'tombstone')], 'wide'),
  ], {tools: [status, more, pause], empty});
  list.firstChild.after(progress);

  function describe() {
    const s = search, started = Boolean(s.body.cursor), filtered = s.body.filter || s.body.where;
    const following = s.live && started && !s.paused;
    fill(status, following && (s.failed ? badge('Interrupted', 'bad') :
      s.more ? badge(`${count(s.remaining)} behind`, 'warn') : badge('Live', 'good')),
    s.unavailable > 0 && badge(`${count(s.unavailable)} partitions unavailable`, 'warn'),
    s.busy && !s.live && 'Searching… ', `${count(s.rows.length)} shown, ${count(s.scanned)} read`);
    fill(empty, s.failed ? 'The search has failed.' : !started || s.busy && !s.live ? 'Searching…' :
      s.live || s.more ? 'No messages so far.' : filtered ? 'No message matches.' : 'There are no such messages.');
    more.hidden = s.live || s.busy || !s.more;
    fill(progress, s.more ? `${count(s.remaining)} offsets have not been searched yet. Load more continues from here.` :
      s.pending > 0 ? 'The other offsets have been searched completely.' :
        s.unavailable > 0 ? 'The other partitions have been searched completely.' : 'The search is complete.',
    ).hidden = !filtered || s.live || s.busy || s.failed || !started;
    fill(notices, s.opaque > 0 && notice('warn', `No fields were found in ${count(s.opaque)} of the records`,
      'Their key or value is not JSON, and has no schema that you may read. The filter takes their fields as null.'),
    s.pending > 0 && notice('info', `${count(s.pending)} offsets wait for an open transaction`,
      'Their records can be read once it ends.'),
    s.deleted > 0 && notice('warn', `${count(s.deleted)} offsets were deleted before they could be read`),
    s.recreated && notice('info', 'The topic was deleted and created again', 'The tail follows the new one.'),
    s.dropped > 0 && notice('info', `The first ${count(s.dropped)} messages are no longer listed`,
      `The list keeps the ${count(maxKept)} that were loaded last.`));
    fill(pause, s.paused ? 'Resume' : 'Pause').hidden = !s.live;
  }

  // add appends a page, which the broker has put in order.
  function add(s, {messages, cursor, times, topic_id, began, ...page}) {
    s.rows.push(...messages);
    s.dropped += s.rows.splice(0, s.rows.length - maxKept).length;
    Object.assign(s.body, {cursor, times, topic_id, began});
    for (const sum of ['scanned', 'opaque', 'deleted']) s[sum] += page[sum];
    for (const state of ['more', 'remaining', 'pending', 'unavailable']) s[state] = page[state];
    s.recreated ||= page.recreated;
    s.failed = false;
    list.show(s.live ? s.rows.toReversed() : s.rows);
  }

  async function load() {
    const s = search;
    if (s.busy) return;
    s.busy = true;
    try {
      for (let pages = 0, found = 0; pages < maxPages && (s.live ? !s.paused : found < wanted); pages++) {
        describe();
        const page = await view.api(path`api/topics/${topic}/browse`, {body: s.body});
        if (s !== search) return;
        add(s, page);
        found += page.messages.length;
        if (!s.more) return;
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
    const v = values(form);
    if (v.time) v.time = new Date(v.time).getTime(); // so that the address means the same in every time zone
    view.remember(Object.entries(v).filter(([, value]) => value !== ''));
    const body = {
      from: v.from, at: Number(v.time ?? v.offset ?? 0), filter: v.filter, where: v.where,
      partition: v.partition ? Number(v.partition) : null,
    };
    search = {body, live: v.from === 'tail', rows: [], scanned: 0, opaque: 0, deleted: 0, dropped: 0};
    list.show([]);
    view.attempt(load);
  }

  from.addEventListener('change', () => form.checkValidity() && start());
  start();
  view.poll(() => search.live && !search.paused && view.attempt(load), 1000);
  return [form, notices, list];
}
