import {chart, trafficSeries} from '../chart.js';
import {byteRate, bytes, count, seconds} from '../format.js';
import {badge, bar, button, code, column, fill, h, link, notice, numeric, rowActions, table, tile} from '../ui.js';
import {renderConfigs} from './configs.js';

export const title = 'Brokers';
export const icon = 'M3 4h18v6H3zM3 14h18v6H3zM6 7h2M6 17h2';

export function render(view, tab, broker) {
  if (tab === 'configuration') return renderConfigs(view, broker);
  let cluster;
  const tiles = h('.tiles'), failure = h('.stack'), known = n => n < 0 ? null : n;
  const brokers = table('Brokers', [
    column('Broker', b => b.node),
    column('State', b => b.fenced ? 'Fenced' : b.error ? 'Unreachable' : 'Online',
      state => badge(state, state === 'Online' ? 'good' : 'bad')),
    column('Address', b => b.address, address => code(address)),
    column('Rack', b => b.rack ?? '–'),
    numeric('Replicas', b => b.replicas),
    numeric('Leaders', b => b.leads),
    column('Share of leaders', b => b.leads / cluster.partitions, share => bar(share)),
    rowActions(b => link(`#/brokers/configuration/${b.node}`, 'Configuration')),
  ], {sort: 0});
  const quorum = table('Metadata quorum', [
    column('Broker', m => m.node),
    column('Role', m => m.voter ? m.node === cluster.quorum.leader ? 'Leader' : 'Voter' : 'Observer',
      role => badge(role, role === 'Leader' ? 'info' : '')),
    column('Directory', m => m.directory, id => code(id)),
    numeric('Log end', m => known(m.end)),
    numeric('Lag', m => known(m.lag)),
    numeric('Since last fetch', m => known(m.since_fetch_ms / 1000), seconds),
  ], {sort: 0, empty: 'Only an active controller can describe the quorum.'});
  const used = d => d.total_bytes > 0 ? 1 - d.free_bytes / d.total_bytes : null;
  const disks = table('Disks', [
    column('Broker', d => d.broker),
    column('State', d => d.offline ? 'Offline' : d.cordoned ? 'Cordoned' : 'Online',
      state => badge(state, {Offline: 'bad', Cordoned: 'warn', Online: 'good'}[state])),
    column('Directory', d => d.path, directory => code(directory)),
    numeric('Replicas', d => d.replicas),
    numeric('Size', d => d.bytes, bytes),
    numeric('Free', d => known(d.free_bytes), bytes),
    column('File system in use', used, share => bar(share, share > 0.9 ? 'bad' : share > 0.8 ? 'warn' : 'info')),
  ], {sort: 0});
  const probeState = p =>
    p.age_ms > cluster.canary_silent_ms ? 'Silent' : p.problem ? 'Failing' : p.unprobed ? 'Not probed' : 'Passing';
  const ms = n => n ? seconds(n / 1000) : '–';
  const probes = table(['Canary probes', h('span.muted', ' of the last five minutes')], [
    column('Broker', p => p.node),
    column('Canary', p => p.topic),
    column('State', probeState,
      state => badge(state, {Failing: 'bad', Passing: 'good'}[state] ?? 'warn')),
    numeric('Probes', p => p.probes),
    numeric('Failed', p => p.failed),
    numeric('Write to read, p50', p => p.p50_ms, ms),
    numeric('p99', p => p.p99_ms, ms),
  ], {sort: 0, empty: 'No canary reports to this cluster.'});
  const written = chart('Bytes in', byteRate, 1000), latency = chart('Produce p99', seconds, 0.001);
  const actions = view.onCluster('DESCRIBE_CONFIGS',
    button('Configuration', () => view.open('#/brokers/configuration')));
  view.show({title, actions}, failure, tiles, brokers, h('.columns', written, latency), disks, probes, quorum);
  view.poll(async () => {
    const {busiest, slowest} = await view.api('api/traffic?by=broker');
    const series = (byBroker, field) => Object.fromEntries(
      Object.entries(byBroker).map(([node, samples]) => [`Broker ${node}`, trafficSeries(samples, field)]));
    written.show(series(busiest, 'in'));
    latency.show(series(slowest, 'p99'));
  }, 5000);
  view.poll(async () => disks.show(await view.api('api/disks')), 10000);
  view.poll(async () => {
    cluster = await view.api('api/cluster');
    const q = cluster.quorum, behind = cluster.under_replicated_partitions.length;
    const offline = cluster.offline_partitions.length;
    fill(failure, q.error && notice('bad', 'There is no active controller', q.error));
    fill(tiles, tile('Active controller', q.leader < 0 ? 'None' : `Broker ${q.leader}`),
      tile('Quorum epoch', count(known(q.epoch))),
      tile('Under-replicated partitions', count(behind), behind ? 'warn' : ''),
      tile('Offline partitions', count(offline), offline ? 'bad' : ''));
    brokers.show(cluster.brokers);
    probes.show((cluster.canaries ?? []).flatMap(({topic, age_ms, brokers}) =>
      (brokers ?? []).map(b => ({...b, topic, age_ms}))));
    quorum.show(q.members ?? []);
  });
}
