import {path} from '../api.js';
import {byteRate, compact, count} from '../format.js';
import {badge, button, column, dialog, h, input, link, numeric, select, table} from '../ui.js';
import {compactionNote, rates, records, renderTopic, size} from './topic.js';

export const title = 'Topics';
export const icon = 'M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5';

const state = t => t.offline ? `${count(t.offline)} offline` :
  t.unwritable ? `${count(t.unwritable)} reject writes` :
  t.under_replicated ? `${count(t.under_replicated)} under-replicated` : 'In sync';

export const topicLink = name => link(path`#/topics/${name}`, name);

export const columns = [
  column('Topic', t => t.name, topicLink),
  column('State', state, (text, t) =>
    badge(text, t.offline || t.unwritable ? 'bad' : t.under_replicated ? 'warn' : 'good')),
  numeric('Partitions', t => t.partitions),
  numeric('Replicas', t => t.replicas),
  numeric('Records', records, (n, t) =>
    t.compacted ? h('span', {title: compactionNote}, badge('Compacted'), `≤ ${count(n)}`) : count(n)),
  numeric('Records/s', t => t.rate),
  numeric('In', t => t.traffic?.in, byteRate),
  numeric('Out', t => t.traffic?.out, byteRate),
  numeric('Errors/s', t => t.traffic?.errors, n => n > 0 ? badge(compact(n), 'warn') : compact(n)),
  numeric('Size', t => t.bytes, (_, t) => size(t)),
];

export function pollTopics(view, show) {
  const withRates = rates(t => t.name);
  view.poll(async () => show(withRates(await view.api('api/topics'))));
}

function create(view) {
  const number = {type: 'number', min: 1, placeholder: 'Broker default'};
  dialog('Create a topic', [
    input('Name', 'name', {required: true}), input('Partitions', 'partitions', number),
    input('Replication factor', 'replicas', number),
  ], {
    action: 'Create',
    async submit({name, partitions, replicas}) {
      name = name.trim();
      await view.api('api/topics', {body: {name, partitions: Number(partitions), replicas: Number(replicas)}});
      location.hash = path`#/topics/${name}`;
    },
  });
}

export function render(view, name, ...rest) {
  if (name) return renderTopic(view, name, ...rest);
  let topics = [];
  const scope = select('scope', {user: 'Hide internal topics', all: 'Show internal topics'});
  const list = table('All topics', columns, {search: true, sort: 0, tools: scope, empty: 'There are no topics yet.'});
  const show = () => list.show(topics.filter(t => scope.value === 'all' || !t.internal));
  Object.assign(scope, {onchange: show, ariaLabel: 'Internal topics'});
  const action = button('Create topic', () => create(view), 'primary');
  view.show({title, actions: view.offer('CREATE', 'TOPIC', '', action)}, list);
  pollTopics(view, all => { topics = all; show(); });
}
