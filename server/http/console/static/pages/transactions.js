import {path} from '../api.js';
import {seconds} from '../format.js';
import {listing} from '../listing.js';
import {badge, button, column, dialog, h, numeric, rowActions, select} from '../ui.js';

export const title = 'Transactions';
export const icon = 'M12 3a9 9 0 100 18 9 9 0 000-18M8 12l3 3 5-6';

const states = {
  Ongoing: ['Open', 'info'], PrepareCommit: ['Committing', 'warn'], PrepareAbort: ['Aborting', 'warn'],
  CompleteCommit: ['Committed', 'good'], CompleteAbort: ['Aborted'],
};

function abortButton(view, id, done) {
  const abort = () => dialog(`Abort the transaction of ${id}?`, h('p', 'This fences the producer, which must ' +
    'restart, and aborts the transaction that it has open at that moment in all partitions.'), {
    action: 'Abort', tone: 'bad',
    submit: () => view.api('api/transactions/abort', {body: {transactional_id: id}}).then(done),
  });
  return view.offer('WRITE', 'TRANSACTIONAL_ID', id, button('Abort', abort, 'link.bad'));
}

export function render(view) {
  const show = Object.assign(select('show', {open: 'In progress', all: 'All transactional IDs'}), {ariaLabel: 'Show'});
  const list = listing(view, 'Transactional IDs', [
    column('ID', t => t.transactional_id, String, 'narrow'),
    column('State', t => t.state, state => badge(...states[state] ?? [state])),
    column('Topics', t => t.topics.join(', '), text => text || '–', 'narrow'),
    numeric('Partitions', t => t.partitions),
    numeric('Open for', t => t.open_seconds, seconds),
    numeric('Timeout', t => t.timeout_ms / 1000, seconds),
    numeric('Producer', t => t.producer_id, (id, t) => [id, h('span.muted', ` epoch ${t.producer_epoch}`)]),
    rowActions(t => t.state === 'Ongoing' && abortButton(view, t.transactional_id, list.refresh)),
  ], filter => view.api(path`api/transactions?show=${show.value}&filter=${filter}`),
  {tools: [show], sort: 4, order: -1, empty: 'There are no such transactions that you may see.'});
  view.show({title}, list,
    h('p.muted', 'A hanging transaction has no coordinator, so it appears only in the Transactions tab of its topic.'));
}

// openTransactions is the tab of a topic.
export function openTransactions(view, topic) {
  const url = path`api/topics/${topic}/transactions`;
  const abortHanging = ({partition, start_offset}) => dialog('Abort the hanging transaction?', h('p',
    `This aborts the transaction that starts at offset ${start_offset} of ${topic}-${partition}.`), {
    action: 'Abort', tone: 'bad',
    submit: () => view.api(`${url}/abort`, {body: {partition, start_offset}}).then(list.refresh),
  });
  const list = listing(view, ['Open transactions', h('span.muted', ' that read_committed consumers wait for')], [
    column('Partition', o => o.partition),
    column('Transactional ID', o => o.transactional_id,
      (id, o) => id || (o.id_hidden ? badge('Not visible to you') : badge('Hanging', 'bad'))),
    numeric('First offset', o => o.start_offset),
    numeric('Producer', o => o.producer_id, (id, o) => [id, h('span.muted', ` epoch ${o.producer_epoch}`)]),
    rowActions(o => o.transactional_id ? abortButton(view, o.transactional_id, list.refresh) :
      !o.id_hidden && view.onCluster('ALTER', button('Abort', () => abortHanging(o), 'link.bad'))),
  ], filter => view.api(url + path`?filter=${filter}`), {empty: 'No transaction is open.'});
  return list;
}
