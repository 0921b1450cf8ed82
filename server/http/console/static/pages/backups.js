import {path} from '../api.js';
import {minute, seconds} from '../format.js';
import {code, column, fill, h, link, notice, table, tile} from '../ui.js';

export const title = 'Backups';
export const icon = 'M3 4h18v4H3zM5 8v12h14V8M10 12h4';

const oldSeconds = 26 * 3600; // as in the alert HighwaterBackupOld

const commands = [
  ['Make a backup', 'highwater backup create --to URL'], ['List the backups', 'highwater backup list --from URL'],
  ['Check every byte', 'highwater backup verify --from URL'], ['Restore', 'highwater backup restore --from URL'],
];

function verdict({completed, attempted}, age) {
  if (!completed && attempted) return notice('warn', 'No backup has finished', 'One is running, or has failed.');
  if (!completed) return notice('warn', 'This cluster has never been backed up');
  if (age > oldSeconds) return notice('warn', 'The last backup is more than a day old', 'Check the job that makes it.');
  return notice('good', 'There is a recent backup', 'It has everything that was acknowledged before its time.');
}

export function render(view) {
  const notices = h('.stack'), tiles = h('.tiles');
  view.show({title}, notices, tiles,
    table('Commands', [column('Task', ([task]) => task), column('Command', ([, text]) => text, text => code(text))])
      .show(commands),
    h('p.muted', 'Brokers have neither the location nor the credentials of the backups, so only commands read them.'));
  view.poll(async () => {
    const b = await view.api('api/backups'), age = b.completed ? Math.max(0, b.now - b.completed) / 1000 : null;
    fill(notices, verdict(b, age), b.restoring?.map(name => notice('info', 'A restore has not finished',
      'The topics of ', link(path`#/mirrors/${name}`, name), ' are read-only. If ', code('highwater backup restore'),
      ' has stopped, repeat it.')));
    fill(tiles, tile('Last complete backup', b.completed ? minute(b.completed) : 'Never'), tile('Age', seconds(age)),
      tile('Last attempt', b.attempted ? minute(b.attempted) : 'Never'));
  }, 5000);
}
