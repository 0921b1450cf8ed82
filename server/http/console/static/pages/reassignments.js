import {path} from '../api.js';
import {bytes, percent} from '../format.js';
import {listing} from '../listing.js';
import {badge, bar, button, code, column, dialog, h, input, numeric, rowActions, table} from '../ui.js';
import {topicLink} from './topics.js';

export const title = 'Reassignments';
export const icon = 'M3 6h5l8 12h5M3 18h5l8-12h5M18 3l3 3-3 3M18 15l3 3-3 3';

const nodes = list => list?.join(', ') || '–';
const progress = m => m.bytes > 0 && m.copied_bytes != null ? m.copied_bytes / m.bytes : null;

// confirm submits exactly the assignments that it shows.
function confirm(view, moves, done) {
  dialog(`Move the replicas of ${moves[0].topic}?`, [
    table('Preview', [
      column('Partition', m => m.partition), column('Now', m => nodes(m.replicas_before)),
      column('After', m => nodes(m.replicas)), column('Deleted from', m => nodes(m.deleted_replicas)),
    ]).show(moves),
    h('p.muted', 'Old replicas are deleted once the new ones are in sync. This sets no throttle.'),
  ], {
    action: 'Move',
    submit: () => view.api('api/reassignments',
      {body: moves.map(({topic, partition, replicas}) => ({topic, partition, replicas}))}).then(done),
  });
}

function plan(view, done) {
  dialog('Move replicas', [
    h('.fields', input('Topic', 'topic', {required: true}),
      input('Partition', 'partition', {type: 'number', min: 0, placeholder: 'All'})),
    input('To brokers', 'replicas', {required: true, placeholder: '1, 2, 4', pattern: String.raw` *\d+([ ,]+\d+)* *`}),
    h('p.muted', 'The first broker is the preferred leader. For a whole topic, the list rotates per partition. ',
      'Nothing changes until you confirm the preview.'),
  ], {
    action: 'Preview',
    async submit({topic, partition, replicas}) {
      const body = {topic, partition: partition ? Number(partition) : null};
      body.replicas = replicas.match(/\d+/g).map(Number);
      confirm(view, await view.api('api/reassignments/plan', {body}), done);
    },
  });
}

export function render(view) {
  const cancel = ({topic, partition}) => dialog(`Cancel the move of ${topic}-${partition}?`,
    h('p', 'The partition keeps its old replicas, and what has been copied is deleted.'), {
      action: 'Cancel the move', dismiss: 'Keep moving', tone: 'bad',
      submit: () => view.api('api/reassignments', {body: [{topic, partition, replicas: null}]}).then(list.refresh),
    });
  const replica = m => node => m.adding?.includes(node) ? badge(`+${node}`, 'good') :
    m.removing?.includes(node) ? badge(`−${node}`, 'bad') : badge(node);
  const list = listing(view, 'Partitions that are moving', [
    column('Topic', m => m.topic, topicLink, 'narrow'),
    numeric('Partition', m => m.partition, String),
    column('Replicas', m => nodes(m.replicas), (_, m) => m.replicas.map(replica(m))),
    numeric('Size', m => m.bytes, bytes),
    numeric('Copied', progress, percent),
    column('', progress, fraction => bar(fraction)),
    rowActions(m => view.onCluster('ALTER', button('Cancel', () => cancel(m), 'link.bad'))),
  ], filter => view.api(path`api/reassignments?filter=${filter}`),
  {sort: 0, interval: 3000, empty: 'No partition is moving.'});
  const move = button('Move replicas', () => plan(view, list.refresh), 'primary');
  view.show({title, actions: view.onCluster('ALTER', move)}, list,
    h('p.muted', 'To balance the whole cluster with a throttle, run ', code('highwater cluster rebalance'), '.'));
}
