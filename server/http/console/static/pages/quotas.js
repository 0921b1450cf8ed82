import {path} from '../api.js';
import {byteRate, decimal} from '../format.js';
import {listing} from '../listing.js';
import {button, column, dialog, fill, h, input, label, numeric, rowActions, select} from '../ui.js';

export const title = 'Quotas';
export const icon = 'M4 19a10 10 0 1116 0zM12 14l4-6';

const kinds = {'user': 'User', 'client-id': 'Client ID', 'ip': 'Address'};
const keys = [
  {key: 'producer_byte_rate', title: 'Produce', unit: 'bytes per second', format: byteRate},
  {key: 'consumer_byte_rate', title: 'Fetch', unit: 'bytes per second', format: byteRate},
  {key: 'request_percentage', title: 'Request time', unit: '% of a thread', format: n => `${decimal(n)}%`},
  {key: 'controller_mutation_rate', title: 'Mutations', unit: 'partitions per second', format: n => `${decimal(n)}/s`},
  {key: 'connection_creation_rate', title: 'Connections', unit: 'per second', format: n => `${decimal(n)}/s`, ip: true},
];

const parts = entity => Object.keys(kinds).filter(kind => kind in entity);
const describe = entity => parts(entity).map((kind, i) => [i > 0 && ', ', entity[kind] == null ?
  h('i', `Default ${kinds[kind].replace(/^./, c => c.toLowerCase())}`) :
  [h('span.muted', `${kinds[kind]} `), entity[kind] || '""']]);

// edit changes the quotas of an entity, or asks for a new entity. It sends only the values that differ.
function edit(view, {entity, quotas = {}}, done) {
  const fields = h('.stack'), scope = select('scope', {
    'user': 'A user', 'client-id': 'A client ID', 'user,client-id': 'A user with a client ID', 'ip': 'An address',
  });
  const chosen = () => entity ? parts(entity) : scope.value.split(',');
  scope.onchange = () => fill(fields,
    !entity && h('.fields', chosen().map(kind => input(kinds[kind], kind, {placeholder: 'Empty for the default'}))),
    h('.fields', keys.filter(k => Boolean(k.ip) === chosen().includes('ip')).map(k =>
      input(`${k.title} (${k.unit})`, k.key, {type: 'number', min: 0, step: 'any', value: quotas[k.key]}))));
  scope.onchange();
  dialog('Set quotas', [
    entity ? h('p', describe(entity)) : label('For', scope), fields,
    h('p.muted', 'Each quota applies per broker.', entity && ' An empty field removes the quota.'),
  ], {
    action: 'Apply',
    async submit(v) {
      const changes = keys.map(({key}) => [key, v[key] ? Number(v[key]) : null])
        .filter(([key, value]) => value !== (quotas[key] ?? null));
      if (!changes.length) throw new Error('No quota has changed.');
      const target = entity ?? Object.fromEntries(chosen().map(kind => [kind, v[kind] || null]));
      await view.api('api/quotas', {body: {entity: target, quotas: Object.fromEntries(changes)}}).then(done);
    },
  });
}

export function render(view) {
  const list = listing(view, ['Quotas', h('span.muted', ' per broker')], [
    column('Applies to', q => parts(q.entity).map(kind => `${kind} ${q.entity[kind] ?? ''}`).join(),
      (_, q) => describe(q.entity)),
    ...keys.map(k => numeric(k.title, q => q.quotas[k.key], n => n == null ? '–' : k.format(n))),
    rowActions(q => view.onCluster('ALTER_CONFIGS', button('Edit', () => edit(view, q, list.refresh), 'link'))),
  ], filter => view.api(path`api/quotas?filter=${filter}`), {sort: 0, empty: 'There are no quotas.'});
  const set = button('Set quotas', () => edit(view, {}, list.refresh), 'primary');
  view.show({title, actions: view.onCluster('ALTER_CONFIGS', set)}, list);
}
