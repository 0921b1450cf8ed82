// The tabs of one topic.
import {path} from '../api.js';
import {byteRate, bytes, compact, count, percent, withoutUnit} from '../format.js';
import {
  badge, bar, button, column, confirmDeletion, data, dialog, fill, h, input, link, notice, numeric, rowActions,
  select, table, tile, twoLines,
} from '../ui.js';
import {byPrecedence, configValue, sourceColumn} from './configs.js';
import {consumers} from './consumers.js';
import {messages} from './messages.js';
import {publish} from './publish.js';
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
  const refusal = h('.stack');
  const tones = {'Offline': 'bad', 'Rejects writes': 'bad', 'Under-replicated': 'warn', 'In sync': 'good'};
  const list = table('Partitions', [
    column('Partition', p => p.partition),
    column('State', p => p.leader < 0 ? 'Offline' : p.unwritable ? 'Rejects writes' :
      p.isr.length < p.replicas.length ? 'Under-replicated' : 'In sync', state => badge(state, tones[state])),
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
    const refusing = rows.filter(p => p.unwritable);
    fill(refusal, refusing.length > 0 &&
      notice('bad', `${count(refusing.length)} of ${count(rows.length)} partitions reject writes`,
        refusing[0].refusal));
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
  return [refusal, tiles, traffic, note, list];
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
    column('Key', k => k.key, (text, k) => data({text, binary: k.binary}, 'no key'), 'narrow'),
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
  function confirmLoss(body, loss) {
    const amount = `${loss.upper_bound ? 'up to ' : ''}${count(loss.offsets)} of ${count(loss.total_offsets)} records`;
    confirmDeletion(name, [
      notice('bad', `This deletes ${amount} now, and permanently`, `${loss.reasons.join('; ')}.`,
        loss.uncounted_partitions > 0 &&
          ` ${count(loss.uncounted_partitions)} unavailable partitions are not counted.`),
      h('p', `${body.name} becomes `, body.value == null ? 'the default' : configValue(body.name, body.value)),
    ], () => view.api(url, {body: {...body, confirmed: true}}).then(load), 'Shorten');
  }
  function edit(setting) {
    const hint = h('p'), example = {ms: ', such as 7d', bytes: ', such as 10 GB'}[setting.name.split('.').at(-1)] ?? '';
    const read = text => withoutUnit(setting.name, text) || null;
    const oninput = ({target}) => fill(hint, target.value && configValue(setting.name, read(target.value)));
    dialog(`Change ${setting.name}?`, [
      setting.name.startsWith('unclean') && notice('warn', 'An unclean election loses acknowledged records'),
      input(`Value${example} (empty restores the default)`, 'value', {value: setting.value, oninput}), hint,
    ], {
      action: 'Apply',
      async submit({value}) {
        const body = {name: setting.name, value: read(value)}, {loss} = await view.api(url, {body});
        return loss ? confirmLoss(body, loss) : load();
      },
    });
  }
  const list = table('Configuration', [
    column('Name', s => s.name, String, 'name'),
    column('Value', s => s.value ?? '', (value, s) => configValue(s.name, value), 'prose'),
    sourceColumn,
    rowActions(s => view.offer('ALTER_CONFIGS', 'TOPIC', name, button('Edit', () => edit(s), 'link'))),
  ], {search: true});
  view.poll(load);
  return list;
}

function addPartitions(view, name) {
  dialog(`Add partitions to ${name}?`, [
    h('p', 'Partitions cannot be removed again. Existing records stay where they are, so a key may go to another ' +
      'partition from now on.'),
    input('New total', 'partitions', {type: 'number', min: 2, required: true}),
  ], {
    action: 'Add',
    submit: ({partitions}) => view.api(path`api/topics/${name}/partitions`, {body: {partitions: Number(partitions)}}),
  });
}

// Each tab has an ID, a title, its content, and the permission that it needs on the topic.
const tabs = [
  ['partitions', 'Partitions', partitions], ['messages', 'Messages', messages, 'READ'],
  ['consumers', 'Consumers', consumers], ['hot', 'Hot partitions', hot],
  ['transactions', 'Transactions', openTransactions, 'READ'], ['tiering', 'Tiered storage', tiering],
  ['configuration', 'Configuration', configuration, 'DESCRIBE_CONFIGS'],
];

export function renderTopic(view, name, tab, ...rest) {
  const [selected, , content] = tabs.find(([id]) => id === tab) ?? tabs[0];
  const warning = 'This deletes the topic and all its records. While it is in the trash, by default for a day, ' +
    'you can bring it back from Deleted topics.';
  const remove = () => confirmDeletion(name, warning, async () => {
    await view.api(path`api/topics/${name}`, {method: 'DELETE'});
    location.hash = '#/topics';
  });
  const offer = (operation, element) => operation ? view.offer(operation, 'TOPIC', name, element) : element;
  const actions = [
    offer('WRITE', button('Publish message', () => publish(view, name))),
    offer('ALTER', button('Add partitions', () => addPartitions(view, name))),
    offer('DELETE', button('Delete topic', remove, 'bad')),
  ];
  view.show({title: name, parent: link('#/topics', 'Topics'), actions},
    h('nav.tabs', tabs.map(([id, text, , operation]) =>
      offer(operation, h('a', {href: path`#/topics/${name}/${id}`, 'aria-current': id === selected && 'page'}, text)))),
    content(view, name, ...rest));
}
