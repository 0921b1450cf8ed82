import {path} from '../api.js';
import {chart} from '../chart.js';
import {compact, count, seconds} from '../format.js';
import {listing} from '../listing.js';
import {
  badge, button, code, column, confirmDeletion, dependent, dialog, fill, h, input, label, link, notice, numeric,
  select, table, tile,
} from '../ui.js';
import {lagColumns, lagOf, stateBadge, timeLagOf} from './consumers.js';
import {topicLink} from './topics.js';

export const title = 'Groups';
export const icon = 'M9 4a4 4 0 100 8 4 4 0 000-8M2 21c0-8 14-8 14 0M16 4c4 1 4 7 0 8M18 15c3 1 4 3 4 6';

export function render(view, name) {
  if (name) return renderGroup(view, name);
  const notices = h('.stack');
  const list = listing(view, 'Consumer, streams and share groups', [
    column('Group', g => g.group, group => link(path`#/groups/${group}`, group)),
    column('Type', g => g.type),
    column('State', g => g.state, (state, g) =>
      [stateBadge(state), g.warnings && badge('Retention risk', 'bad'), g.error && badge('Unavailable', 'warn')]),
    column('Topics', g => g.topics.join(', '), String, 'narrow'),
    numeric('Members', g => g.members),
    ...lagColumns,
  ], async filter => {
    const result = await view.api(path`api/groups?filter=${filter}`);
    fill(notices, result.incomplete && notice('warn', 'Some groups may be missing', 'A coordinator is unavailable.'));
    return result;
  }, {sort: 0, empty: 'There are no groups that you may see.'});
  view.show({title}, notices, list);
}

// confirmReset commits exactly the offsets that it shows.
function confirmReset(view, name, changes) {
  const effect = n => n == null ? 'New offset' : n > 0 ? badge(`Skips ${count(n)}`, 'warn') :
    n < 0 ? badge(`Repeats ${count(-n)}`, 'info') : 'None';
  const offsets = changes.map(({topic, partition, to}) => ({topic, partition, offset: to}));
  dialog(`Reset the offsets of ${name}?`, table('Preview', [
    column('Partition', c => `${c.topic}-${c.partition}`), numeric('Now', c => c.from), numeric('After', c => c.to),
    column('Effect', c => c.from == null ? null : c.to - c.from, effect),
  ]).show(changes), {
    action: 'Reset', tone: 'bad',
    submit: () => view.api(path`../consumers/${name}/offsets`, {body: {offsets}}).then(() => view.reload()),
  });
}

function reset(view, group) {
  const to = select('to', {beginning: 'The beginning', end: 'The end', timestamp: 'A time', offset: 'An offset'});
  const topics = select('topic', Object.fromEntries(group.partitions.map(p => [p.topic, p.topic])));
  topics.prepend(h('option', {value: '', selected: true}, 'All topics of the group'));
  dialog('Reset offsets', [
    h('p.muted', 'The group must have no members. Nothing changes until you confirm the preview.'),
    label('Topic', topics), label('Move to', to),
    dependent(to, {
      timestamp: input('Local time', 'time', {type: 'datetime-local', step: 1, required: true}),
      offset: input('Offset (negative counts from the end)', 'offset', {type: 'number', required: true}),
    }),
  ], {
    action: 'Preview',
    async submit(v) {
      const body = {
        dry_run: true, to: v.to, topic: v.topic || null, timestamp: v.time && new Date(v.time).getTime(),
        offset: v.offset && Number(v.offset),
      };
      confirmReset(view, group.group, (await view.api(path`../consumers/${group.group}/seek`, {body})).changes);
    },
  });
}

function renderGroup(view, name) {
  let group;
  const url = path`api/groups/${name}`, warnings = h('.stack'), tiles = h('.tiles');
  const lag = chart('Lag over time', compact, 10);
  const partitions = table('Offsets', [
    column('Topic', p => p.topic, topicLink),
    numeric('Partition', p => p.partition, String),
    numeric('Position', p => p.committed, n => n == null ? badge('No commit', 'warn') : count(n)),
    numeric('High watermark', p => p.end),
    numeric('Lag', p => p.lag),
    numeric('Time lag', p => p.lag_seconds, seconds),
    column('Member', p => p.member ?? '–', (id, p) => p.end == null && p.error ? badge('Unavailable', 'warn') : id,
      'narrow'),
  ], {search: true, empty: 'The group has no offsets.'});
  const members = table('Members', [
    column('Client', m => m.client_id), column('Host', m => m.host), column('Member ID', m => m.id, id => code(id)),
    numeric('Partitions', m => m.assignment.length),
  ], {empty: 'The group has no members.'});
  const tasks = table('Tasks', [
    column('Client', m => m.client_id), column('Process', m => m.streams.process_id, id => code(id)),
    column('Endpoint', m => m.streams.endpoint ?? '–'), column('Active', m => m.streams.active_tasks.join(', ')),
    column('Standby', m => m.streams.standby_tasks.join(', ')),
  ], {empty: 'The group has no members.'});
  const topology = table('Topology', [
    column('Subtopology', s => s.id), column('Source topics', s => s.source_topics.join(', ')),
    column('Repartition topics', s => s.repartition_source_topics.join(', ')),
    column('Changelog topics', s => s.changelog_topics.join(', ')),
  ]);
  const streams = h('.stack');
  const remove = () => confirmDeletion(name, 'This permanently deletes the group and its offsets.', async () => {
    await view.api(url, {method: 'DELETE'});
    location.hash = '#/groups';
  });
  const resetButton = Object.assign(button('Reset offsets', () => reset(view, group)), {hidden: true});
  const actions = [
    view.offer('READ', 'GROUP', name, resetButton),
    view.offer('DELETE', 'GROUP', name, button('Delete group', remove, 'bad')),
  ];
  view.show({title: name, parent: link('#/groups', title), actions}, warnings, tiles, lag, partitions, members,
    streams);
  view.poll(async () => {
    group = await view.api(url);
    resetButton.hidden = group.type === 'share';
    const blocked = group.partitions.find(p => p.dead_letters_blocked)?.dead_letters_blocked;
    fill(warnings, group.warnings?.map(text => notice('bad', 'Retention may delete unread records', text,
      ' Start or add consumers, or raise the topic’s retention.')),
    group.unread > 0 && notice('warn', `${count(group.unread)} records are in partitions without a committed offset`,
      'The group reads them only if it starts at the earliest offset. The chart leaves them out.'),
    group.state === 'NotReady' && notice('warn', 'No task can run',
      'A topic of the topology is missing or has the wrong number of partitions. The application’s log names it.'),
    blocked && notice('bad', 'Dead letters cannot be written', blocked));
    fill(tiles, tile('State', group.state), tile('Type', group.type), tile('Lag', count(lagOf(group))),
      tile('Time lag', timeLagOf(group)), tile('Coordinator', `Broker ${group.coordinator}`));
    const largest = Object.entries(group.history).sort(([, a], [, b]) => b.at(-1).lag - a.at(-1).lag).slice(0, 5);
    lag.show(Object.fromEntries(largest.sort().map(([topic, all]) => [topic, all.map(s => [s.time, s.lag])])));
    const uncommitted = group.uncommitted_partitions ?? [], key = p => `${p.topic}-${p.partition}`;
    const listed = new Set(uncommitted.map(key));
    partitions.show([...group.partitions.filter(p => !listed.has(key(p))), ...uncommitted]
      .sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition));
    members.show(group.members);
    if (group.type !== 'streams') return fill(streams);
    tasks.show(group.members);
    topology.show(group.subtopologies ?? []);
    if (!streams.firstChild) fill(streams, tasks, topology);
  });
}
