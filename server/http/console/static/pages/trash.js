import {path} from '../api.js';
import {count, minute, seconds} from '../format.js';
import {listing} from '../listing.js';
import {badge, button, column, confirmDeletion, dialog, h, input, notice, numeric, rowActions} from '../ui.js';
import {size} from './topic.js';

export const title = 'Deleted topics';
export const icon = 'M4 6h16M9 6V3h6v3M6 6l1 15h10l1-15M10 10v7M14 10v7';

function undelete(view, t) {
  const send = body => view.api(path`api/trash/${t.name}/undelete`, {body});
  const restore = body => send(body).then(() => view.open(path`#/topics/${body.as}`));
  const own = t.retention_ms < 0 ? 'no limit' : seconds(t.retention_ms / 1000);
  dialog(`Undelete ${t.name}?`, [
    h('p', 'The topic returns with its records, its configuration and the offsets of its groups.'),
    input('Name', 'as', {required: true, value: t.name}),
    input('retention.ms (-1 for no limit)', 'retention', {type: 'number', min: -1, placeholder: `Unchanged: ${own}`}),
  ], {
    action: 'Undelete',
    async submit({as, retention}) {
      const body = {id: t.id, as, retention_ms: retention ? Number(retention) : null};
      const {expired_offsets: expired} = await send({...body, dry_run: true});
      if (!expired) return restore(body);
      dialog(`Undelete ${t.name}?`, notice('warn', `${count(expired)} offsets are older than retention.ms`,
        'Retention may delete them at once, and permanently.'),
      {action: 'Undelete anyway', tone: 'bad', submit: () => restore(body)});
    },
  });
}

export function render(view) {
  const purge = t => confirmDeletion(t.name,
    `This erases the topic that was deleted at ${minute(Date.parse(t.deleted_at))}. It cannot be undone.`,
    () => view.api(path`api/trash/${t.name}/purge`, {body: {id: t.id}}).then(list.refresh), 'Purge');
  const list = listing(view, 'Topics in the trash', [
    column('Topic', t => t.name, (name, t) => h('span', {title: `${name}, ID ${t.id}`}, name), 'narrow'),
    column('Deleted', t => Date.parse(t.deleted_at), minute),
    column('Kept until', t => Date.parse(t.purge_at), minute),
    numeric('Partitions', t => t.partitions),
    numeric('Records', t => t.offsets),
    numeric('Size', t => t.local_bytes, (local, t) => [
      t.unknown.length > 0 && h('span', {title: t.unknown[0]}, badge('Incomplete', 'warn')),
      size({bytes: local, tiered: t.remote_bytes > 0, remote_bytes: t.remote_bytes}),
    ]),
    rowActions(t => [button('Undelete', () => undelete(view, t), 'link'), button('Purge', () => purge(t), 'link.bad')]
      .map(action => view.offer('DELETE', 'TOPIC', t.name, action))),
  ], filter => view.api(path`api/trash?filter=${filter}`), {sort: 1, order: -1, empty: 'The trash is empty.'});
  view.show({title}, list, h('p.muted',
    'Sizes count all replicas. A full disk or a limit of the trash can purge a topic earlier.'));
}
