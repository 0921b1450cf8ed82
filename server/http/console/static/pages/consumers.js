// The groups that read a topic.
import {path} from '../api.js';
import {count, seconds} from '../format.js';
import {listing} from '../listing.js';
import {badge, column, fill, h, link, notice, numeric} from '../ui.js';

export const stateBadge = state => badge(state, {Stable: 'good', Empty: ''}[state] ?? 'warn');

// lagOf includes the partitions without a committed offset, unless the group has none at all. Their age is unknown.
export const lagOf = g => g.lag == null ? null : g.lag + g.unread;
export const timeLagOf = g => `${g.unread > 0 && g.lag_seconds != null ? '≥ ' : ''}${seconds(g.lag_seconds)}`;
export const lagColumns = [numeric('Lag', lagOf), numeric('Time lag', g => g.lag_seconds, (_, g) => timeLagOf(g))];

export function consumers(view, topic) {
  const notices = h('.stack');
  const list = listing(view, 'Groups that read this topic', [
    column('Group', g => g.group, group => link(path`#/groups/${group}`, group)),
    column('Type', g => g.type),
    column('State', g => g.state, (state, g) => [stateBadge(state), g.warnings && badge('Retention risk', 'bad')]),
    numeric('Members', g => g.members),
    numeric('Partitions committed', g => g.committed,
      (n, g) => n === 0 ? badge('No commits', 'warn') : `${count(n)} of ${count(g.partitions)}`),
    ...lagColumns,
  ], async filter => {
    const result = await view.api(path`api/topics/${topic}/consumers?filter=${filter}`);
    fill(notices, result.incomplete && notice('warn', 'Some groups may be missing', 'A coordinator is unavailable.'),
      result.restricted && notice('info', 'Other groups may read this topic',
        'Only the groups that you may describe are listed. Ask an administrator about the others.'),
      result.unexamined > 0 && notice('warn', `${count(result.unexamined)} groups were not examined`,
        'The cluster has too many for one search. Filter by name to examine them.'));
    return result;
  }, {sort: 5, order: -1, empty: 'No group that you may see has offsets or assigned partitions in this topic.'});
  return [notices, list, h('p.muted', 'Members and lag count this topic only. Lag includes all records of the ' +
    'partitions without a committed offset. Consumers without a group are not listed.')];
}
