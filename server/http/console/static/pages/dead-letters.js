import {path} from '../api.js';
import {bytes, count, time} from '../format.js';
import {listing} from '../listing.js';
import {badge, button, code, column, dialog, fill, h, input, link, notice, numeric, select, table} from '../ui.js';
import {records} from './topic.js';

export const title = 'Dead letters';
export const icon = 'M3 5h18v14H3zM3 6l9 7 9-7';

const maxRedriven = 1000;

export function render(view, topic) {
  if (topic) return renderLetters(view, topic);
  view.show({title}, listing(view, 'Dead-letter topics', [
    column('Topic', t => t.name, name => link(path`#/dead-letters/${name}`, name)),
    column('Open to share groups', t => t.enabled,
      enabled => enabled == null ? '–' : enabled ? badge('Yes', 'good') : badge('No')),
    numeric('Records', records),
    numeric('Size', t => t.bytes, bytes),
  ], filter => view.api(path`api/dead-letters?filter=${filter}`), {
    sort: 0, empty: ['There are no dead-letter topics. A share group names its own with ',
      code('errors.deadletterqueue.topic.name'), '.'],
  }));
}

function redrive(view, topic, done) {
  const send = body => view.api(path`api/dead-letters/${topic}/redrive`, {body});
  function confirm(body, {written, missing}) {
    const limit = Object.values(written).reduce((sum, n) => sum + n, missing);
    if (limit === 0) throw new Error('No such dead letter is waiting.');
    dialog(`Redrive ${count(limit)} from ${topic}?`, [
      table('Preview', [column('To topic', ([name]) => name), numeric('Records', ([, n]) => n)])
        .show(Object.entries(written)),
      missing > 0 && notice('warn', `${count(missing)} will be skipped`, 'Their records no longer exist.'),
      h('p.muted', 'Every group that reads these topics receives the records again.'),
    ], {action: 'Redrive', submit: () => send({...body, limit, skip_missing: missing > 0}).finally(done)});
  }
  dialog('Redrive dead letters', [
    h('.fields', input('Of group', 'group', {placeholder: 'All'}),
      input('At most', 'limit', {type: 'number', min: 1, max: maxRedriven, value: maxRedriven, required: true})),
    input('To topic', 'to', {placeholder: 'The original topic'}),
    h('p.muted', 'Nothing changes until you confirm the preview.'),
  ], {
    action: 'Preview',
    async submit(body) {
      confirm(body, await send({...body, limit: Number(body.limit), skip_missing: true, dry_run: true}));
    },
  });
}

function renderLetters(view, topic) {
  const notices = h('.stack'), show = select('show', {waiting: 'Waiting', all: 'Waiting and redriven'});
  const group = h('input', {type: 'search', placeholder: 'Exact group name', 'aria-label': 'Group'});
  const message = (at, text) => link(path`#/topics/${at.topic}/messages/${at.partition}/${at.offset}`, text);
  const list = table('Dead letters', [
    column('Time', l => l.timestamp_ms, (ms, l) => l.copied ? message(l, time(ms)) : time(ms)),
    column('Group', l => l.group, String, 'narrow'),
    column('Source', l => `${l.source.topic}-${l.source.partition}@${l.source.offset}`,
      (text, l) => message(l.source, text), 'narrow'),
    numeric('Deliveries', l => l.delivery_count || null),
    column('Cause', l => l.message, (text, l) => [l.redriven && badge('Redriven', 'good'), text], 'wide'),
  ], {tools: [show, group], sort: 0, empty: 'There are no such dead letters.'});
  let loads = 0;
  async function load() {
    const number = ++loads;
    const result = await view.api(path`api/dead-letters/${topic}?show=${show.value}&group=${group.value}`);
    if (number !== loads) return;
    const more = ['To list all, run ', code(`highwater dlq list ${topic} --limit 0`), '.'];
    fill(notices, result.more && notice('info', `Only the first ${count(result.letters.length)} are listed`, more),
      result.timed_out && notice('warn', 'The topic could not be read to its end in time', more));
    list.show(result.letters);
  }
  const refresh = () => view.attempt(load);
  Object.assign(show, {ariaLabel: 'Show', onchange: refresh});
  group.onchange = refresh;
  view.show({title: topic, parent: link('#/dead-letters', title), actions: [
    button('Refresh', refresh),
    view.offer('WRITE', 'TOPIC', '', button('Redrive', () => redrive(view, topic, refresh), 'primary')),
  ]}, notices, list);
  refresh(); // not polled, because each load reads the topic from its start
}
