import {bytes, count, time} from '../format.js';
import {badge, button, column, dialog, fill, h, input, link, notice, numeric, table, tile} from '../ui.js';

export const title = 'Self-healing';
export const icon = 'M9 3h6v6h6v6h-6v6H9v-6H3V9h6z';

// healingNotices summarizes the status for the overview. It is empty while there is nothing to heal.
export function healingNotices(status) {
  const details = link('#/healing', 'Details'), {paused, moves, waiting} = status ?? {waiting: []};
  if (paused && paused.kind !== 'disabled') {
    return notice('warn', 'Self-healing is paused', paused.detail, '. ', details);
  }
  if (moves) return notice('info', `Self-healing is moving ${count(moves)} partitions`, details);
  return waiting.length > 0 && notice('info', 'Self-healing is waiting', waiting[0].detail, '. ', details);
}

const columns = when => [
  column(when, n => Date.parse(n.time), ms => time(ms).slice(0, -4)),
  column('Kind', n => n.kind, kind => badge(kind)),
  numeric('Partitions', n => n.partitions || null),
  column('Reason', n => n.detail, String, 'prose'),
];

export function render(view) {
  const notices = h('.stack'), tiles = h('.tiles');
  const waits = table('Waiting', columns('Since'), {empty: 'Nothing is waiting.'});
  const actions = table('Latest actions', columns('Time'),
    {sort: 0, order: -1, empty: 'The active controller has taken no action.'});
  const maintain = minutes => view.api('api/maintenance', {body: {minutes}}).then(() => view.attempt(load));
  const pause = button('Pause for maintenance', () => dialog('Pause self-healing?', [
    h('p', 'A broker can then stay down without losing its replicas to others. Moves in progress continue.'),
    input('For minutes', 'minutes', {type: 'number', min: 1, value: 60, required: true}),
  ], {action: 'Pause', submit: ({minutes}) => maintain(Number(minutes))}));
  const resume = button('End maintenance', () => dialog('End maintenance?',
    h('p', 'The replicas of a broker that has been down for too long are rebuilt on others at once.'),
    {action: 'End', submit: () => maintain(0)}), 'primary');
  async function load() {
    const {healing: status} = await view.api('api/cluster'), paused = status?.paused;
    fill(notices, paused && notice('warn', 'Self-healing is paused', paused.detail), !status &&
      notice('info', 'There is no status', 'Self-healing needs several brokers and an active controller.'));
    fill(tiles, status && [tile('State', paused ? 'Paused' : 'Active', paused ? 'warn' : 'good'),
      tile('Partitions moving', link('#/reassignments', count(status.moves))),
      tile('Size of their new replicas', bytes(status.move_bytes))]);
    pause.hidden = !status;
    resume.hidden = paused?.kind !== 'maintenance';
    waits.show(status?.waiting ?? []);
    actions.show(status?.actions ?? []);
  }
  pause.hidden = resume.hidden = true;
  view.show({title, actions: view.onCluster('ALTER_CONFIGS', [pause, resume])}, notices, tiles, waits, actions);
  view.poll(load);
}
