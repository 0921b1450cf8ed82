import {path} from '../api.js';
import {byteRate, count, seconds} from '../format.js';
import {badge, code, column, fill, h, link, notice, numeric, table, tile} from '../ui.js';
import {topicLink} from './topics.js';

export const title = 'Mirrors';
export const icon = 'M3 8h15M14 4l4 4-4 4M21 16H6M10 12l-4 4 4 4';

const tones = {running: 'good', copying: 'good', promoted: '', starting: 'info', promoting: 'info', stopped: 'bad'};
const stateBadge = state => badge(state, tones[state] ?? 'warn');
const needsAttention = m => m.state !== 'promoted' && m.problems.length + m.unhealthy_partitions > 0;

export function render(view, name) {
  if (name) return renderMirror(view, name);
  const list = table('Mirrors into this cluster', [
    column('Mirror', m => m.name, mirror => link(path`#/mirrors/${mirror}`, mirror)),
    column('State', m => m.state, (state, m) => [stateBadge(state), needsAttention(m) && badge('Incomplete', 'bad')]),
    column('Source', m => m.source, String, 'narrow'),
    column('Topics', m => m.topics, pattern => code(pattern), 'narrow'),
    numeric('Lag', m => m.lag_records),
    numeric('Time lag', m => m.lag_seconds, seconds),
  ], {sort: 0, empty: 'There are no mirrors. Create one with: highwater mirror create'});
  view.show({title}, list);
  view.poll(async () => list.show((await view.api('api/mirrors')).mirrors));
}

function renderMirror(view, name) {
  const notices = h('.stack'), tiles = h('.tiles');
  const partitions = table('Partitions', [
    column('Topic', p => p.topic, topicLink),
    numeric('Partition', p => p.partition, String),
    column('State', p => p.state, stateBadge),
    numeric('End', p => p.end_offset),
    numeric('Source end', p => p.source_end_offset),
    numeric('Lag', p => p.lag_records),
    numeric('Time lag', p => p.lag_seconds, seconds),
  ], {search: true, empty: 'The mirror has no topics yet.'});
  view.show({title: name, parent: link('#/mirrors', title)}, notices, tiles, partitions);
  view.poll(async () => {
    const m = await view.api(path`api/mirrors/${name}`);
    const failed = [...new Map(m.partitions.filter(p => p.reason).map(p => [p.topic + p.state, p])).values()];
    fill(notices, m.waiting && notice('info', 'The promotion is waiting', m.waiting),
      failed.slice(0, 10).map(p =>
        notice(p.state === 'stopped' ? 'bad' : 'warn', `${p.topic}-${p.partition} is ${p.state}`, p.reason)),
      m.partitions.filter(p => p.skipped).slice(0, 10).map(p => notice('warn', `${p.topic}-${p.partition} has a gap`,
        `The source deleted offsets ${p.skipped.first_offset} to ${p.skipped.last_offset} before they were copied.`)),
      m.problems.map(text => notice('bad', 'Not mirrored', text)), m.notes.map(text => notice('info', 'Note', text)));
    fill(tiles, tile('State', m.state), tile('Lag', count(m.lag_records)), tile('Time lag', seconds(m.lag_seconds)),
      tile('Rate limit', m.max_bytes_per_second ? byteRate(m.max_bytes_per_second) : 'None'));
    partitions.show(m.partitions);
  });
}
