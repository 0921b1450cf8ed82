// The tabs of one topic.
import {base64, path} from '../api.js';
import {byteRate, bytes, compact, count, percent} from '../format.js';
import {
  badge, bar, button, code, column, confirmDeletion, dialog, fill, h, input, label, link, notice, numeric, rowActions,
  select, table, tile, twoLines,
} from '../ui.js';
import {byPrecedence, configValue, sourceColumn} from './configs.js';
import {consumers} from './consumers.js';
import {messages} from './messages.js';
import {tiering} from './tiering.js';
import {openTransactions} from './transactions.js';

export const records = row => row.start == null || row.end == null ? null : row.end - row.start;

// size shows the local bytes of a topic or partition, and its remote bytes if it is tiered.
export const size = row =>
  row.tiered ? twoLines(`${bytes(row.bytes)} local`, `${bytes(row.remote_bytes)} remote`) : bytes(row.bytes);

export const compactionNote = 'This topic is compacted. Its count is the range of its offsets, which includes the ' +
  'records that compaction has removed, so it can hold far fewer.';

// total is NaN if a value is unknown.
export const total = (rows, value) => rows?.reduce((sum, row) => sum + (value(row) ?? NaN), 0);

// rates returns a function that sets each row's rate from the growth of its end offset since the previous call.
export function rates(key) {
  let ends = new Map(), at;
  return rows => {
    const now = performance.now();
    for (const row of rows) {
      const added = records({start: ends.get(key(row)), end: row.end});
      row.rate = added == null || added < 0 ? null : 1000 * added / (now - at);
    }
    [ends, at] = [new Map(rows.map(row => [key(row), row.end])), now];
    return rows;
  };
}

function partitions(view, name) {
  const tiles = h('.tiles'), traffic = h('.tiles'), note = h('p.muted'), withRates = rates(p => p.partition);
  const tones = {'Offline': 'bad', 'Under-replicated': 'warn', 'In sync': 'good'};
  const list = table('Partitions', [
    column('Partition', p => p.partition),
    column('State', p => p.leader < 0 ? 'Offline' : p.isr.length < p.replicas.length ? 'Under-replicated' : 'In sync',
      state => badge(state, tones[state])),
    column('Leader', p => p.leader, node => node < 0 ? '–' : node),
    column('Replicas', p => p.replicas.join(),
      (_, p) => p.replicas.map(node => badge(node, p.isr.includes(node) ? '' : 'bad'))),
    column('ISR', p => p.isr.join(', ')),
    numeric('Start', p => p.start),
    numeric('High watermark', p => p.end),
    numeric('Records/s', p => p.rate),
    numeric('Size', p => p.bytes, (_, p) => size(p)),
  ], {search: true, sort: 0});
  view.poll(async () => {
    const topic = await view.api(path`api/topics/${name}`), rows = withRates(topic.partitions);
    const tiered = rows[0].tiered;
    fill(note, topic.compacted && compactionNote);
    fill(tiles, tile('Partitions', count(rows.length)),
      tile(topic.compacted ? 'Records, at most' : 'Records', count(total(rows, records))),
      tile(tiered ? 'Local size' : 'Size of one replica', bytes(total(rows, p => p.bytes))),
      tiered && tile('Remote size', bytes(total(rows, p => p.remote_bytes))));
    fill(traffic, tile('Records per second', count(total(rows, p => p.rate))),
      tile('Bytes in', byteRate(topic.traffic?.in)), tile('Bytes out', byteRate(topic.traffic?.out)),
      tile('Errors per second', compact(topic.traffic?.errors)));
    list.show(rows);
  });
  return [tiles, traffic, note, list];
}

function hot(view, name) {
  const period = select('period', {60: 'Last minute', 300: 'Last 5 minutes', 3600: 'Last hour', 86400: 'Last day'});
  const advice = h('.stack'), empty = 'No record has a timestamp in this period.';
  const busiest = table('Busiest partitions', [
    column('Partition', p => p.partition, (n, p) => [n, ' ', p.hot && badge('Hot', 'warn')]),
    numeric('Records', p => p.records),
    numeric('Share', p => p.share, percent),
    column('', p => p.share, (share, p) => bar(share, p.hot ? 'warn' : 'info')),
  ], {empty});
  const keys = table(['Heaviest keys', h('span.muted', ' in a sample')], [
    column('Key', k => k.key, key => code(key, 'no key'), 'narrow'),
    numeric('Partition', k => k.partition),
    numeric('Share of it', k => k.share, percent),
    numeric('Mean size', k => k.bytes / k.records, bytes),
  ], {empty});
  async function load() {
    const skew = await view.api(path`api/topics/${name}/hot?seconds=${period.value}`);
    const failed = skew.busiest.find(p => p.error);
    fill(advice, skew.advice.map(text => notice('warn', 'Uneven load', text)),
      skew.records > 0 && !skew.busiest.some(p => p.hot) && notice('good', 'No partition is hot'),
      failed && notice('warn', 'The sample is incomplete', failed.error),
      skew.unavailable_partitions > 0 && notice('warn', `${skew.unavailable_partitions} partitions are unavailable`));
    busiest.show(skew.busiest);
    keys.show(skew.busiest.flatMap(p => (p.keys ?? []).map(k => ({...k, partition: p.partition}))));
  }
  Object.assign(period, {value: 300, ariaLabel: 'Period', onchange: () => view.attempt(load)});
  view.poll(load, 30000);
  return [h('.row', period, h('.grow'), h('code.muted', `highwater topic hot ${name}`)), advice,
    h('.columns', busiest, keys)];
}

function configuration(view, name) {
  const url = path`api/topics/${name}/configs`;
  const load = async () => list.show(byPrecedence(await view.api(url), s => s.name));
  function edit(setting) {
    dialog(`Change ${setting.name}?`, [
      /retention|cleanup|compaction|unclean|remote/.test(setting.name) &&
        notice('warn', 'This setting can delete records permanently'),
      input('Value (empty restores the default)', 'value', {value: setting.value}),
    ], {
      action: 'Apply',
      submit: ({value}) => view.api(url, {body: {name: setting.name, value: value || null}}).then(load),
    });
  }
  const list = table('Configuration', [
    column('Name', s => s.name, String, 'name'),
    column('Value', s => s.value ?? '', (value, s) => configValue(s.name, value), 'prose'),
    sourceColumn,
    rowActions(s => button('Edit', () => edit(s), 'link')),
  ], {search: true});
  view.poll(load);
  return list;
}

function publish(view, name) {
  dialog(`Publish to ${name}`, [
    input('Key (optional)', 'key'), label('Value', h('textarea', {name: 'value', rows: 6})),
  ], {
    action: 'Publish',
    async submit({key, value}) {
      await view.api(path`../topics/${name}/messages`, {body: {messages: [{key: key || null, value: base64(value)}]}});
      view.open(path`#/topics/${name}/messages`);
    },
  });
}

const tabs = [
  ['partitions', 'Partitions', partitions], ['messages', 'Messages', messages], ['consumers', 'Consumers', consumers],
  ['hot', 'Hot partitions', hot], ['transactions', 'Transactions', openTransactions],
  ['tiering', 'Tiered storage', tiering], ['configuration', 'Configuration', configuration],
];

export function renderTopic(view, name, tab, ...rest) {
  const [selected, , content] = tabs.find(([id]) => id === tab) ?? tabs[0];
  const warning = 'This deletes the topic and all its records. While it is in the trash, by default for a day, ' +
    'you can bring it back from Deleted topics.';
  const remove = () => confirmDeletion(name, warning, async () => {
    await view.api(path`api/topics/${name}`, {method: 'DELETE'});
    location.hash = '#/topics';
  });
  const actions = [button('Publish message', () => publish(view, name)), button('Delete topic', remove, 'bad')];
  view.show({title: name, parent: link('#/topics', 'Topics'), actions},
    h('nav.tabs', tabs.map(([id, text]) =>
      h('a', {href: path`#/topics/${name}/${id}`, 'aria-current': id === selected && 'page'}, text))),
    content(view, name, ...rest));
}
