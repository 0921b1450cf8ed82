import {chart, trafficSeries} from '../chart.js';
import {byteRate, bytes, count, seconds} from '../format.js';
import {fill, h, notice, table, tile} from '../ui.js';
import {healingNotices} from './healing.js';
import {columns, pollTopics} from './topics.js';
import {total} from './topic.js';

export const title = 'Overview';
export const icon = 'M2 12h4l3-8 6 16 3-8h4';

const outages = [
  'no-controller', 'partitions-offline', 'partitions-under-min-isr', 'partitions-unwritable', 'canary-failing',
  'canary-violation',
];

function findings(cluster) {
  const notices = [...cluster.findings, ...cluster.warnings].map(f => notice(
    outages.includes(f.id) ? 'bad' : 'warn', f.reason,
    cluster.remedies[f.id]?.split('`').map((text, i) => i % 2 ? h('code', text) : text)));
  if (!cluster.findings.length && !cluster.warnings.some(w => w.id === 'checks-incomplete')) {
    notices.unshift(
      notice('good', 'The cluster is healthy', 'Every partition has a leader, and all replicas are in sync.'));
  }
  return [notices, healingNotices(cluster.healing)];
}

export function render(view) {
  const health = h('.stack'), tiles = h('.tiles'), id = h('span.muted');
  const throughput = chart('Throughput', byteRate, 1000), latency = chart('Produce latency', seconds, 0.001);
  const gaps = h('p.muted');
  const busiest = table('Busiest topics', columns, {empty: 'There are no topics yet.'});
  let cluster, topics, internal;
  view.show({title, actions: id}, health, tiles, h('.columns', throughput, latency), gaps, busiest);

  function summarize() {
    const live = cluster?.brokers.filter(b => !b.fenced && !b.error).length, all = cluster?.brokers.length;
    fill(tiles, tile('Brokers online', cluster ? `${live} of ${all}` : '–', live < all ? 'bad' : ''),
      tile('Topics', count(topics?.length)),
      tile('Partitions', [count(total(topics, t => t.partitions)),
        internal > 0 && h('small.muted', ` + ${count(internal)} internal`)]),
      tile('Records per second', count(total(topics, t => t.rate))),
      tile('Size of one replica', bytes(total(topics, t => t.bytes))));
  }

  summarize();
  view.poll(async () => {
    try {
      cluster = await view.api('api/cluster');
    } catch (error) {
      cluster = null; // old health would mislead
      throw error;
    } finally {
      fill(health, cluster && findings(cluster));
      summarize();
    }
    fill(id, `Cluster ${cluster.cluster}`);
  });
  view.poll(async () => {
    const {samples, missing} = await view.api('api/traffic'), series = field => trafficSeries(samples, field);
    fill(gaps, missing.length > 0 && `The charts lack the latest traffic of broker ${missing.join(', ')}.`);
    throughput.show({In: series('in'), Out: series('out')});
    latency.show({p50: series('p50'), p99: series('p99')});
  });
  pollTopics(view, all => {
    internal = total(all.filter(t => t.internal), t => t.partitions);
    topics = all.filter(t => !t.internal).sort((a, b) => b.rate - a.rate || b.end - a.end);
    busiest.show(topics.slice(0, 5));
    summarize();
  });
}
