import {path} from '../api.js';
import {bytes} from '../format.js';
import {listing} from '../listing.js';
import {badge, code, column, fill, h, link, notice, numeric, table, tile} from '../ui.js';

export const title = 'Tiered storage';
export const icon = 'M7 19a5 5 0 01-1-9.9 6.5 6.5 0 0112.5 1A4.5 4.5 0 0118 19z';

const state = t => t.failing ? ['Failing', 'bad'] : t.incomplete ? ['Leader unavailable', 'warn'] :
  t.pending_bytes ? ['Uploading', 'info'] : ['Up to date', 'good'];
const failure = t => notice('bad', `Remote storage fails for ${t.name}`, t.problem);
const howToEnable = () => ['A topic is tiered if it has ', code('remote.storage.enable=true'), '.'];

export function render(view) {
  const notices = h('.stack');
  const list = listing(view, 'Tiered topics', [
    column('Topic', t => t.name, name => link(path`#/topics/${name}/tiering`, name)),
    column('State', t => state(t)[0], (_, t) => badge(...state(t))),
    numeric('Partitions', t => t.partitions),
    numeric('Local', t => t.local_bytes, bytes),
    numeric('Remote', t => t.remote_bytes, bytes),
    numeric('Due for upload', t => t.pending_bytes, bytes),
  ], async filter => {
    const result = await view.api(path`api/tiering?filter=${filter}`);
    fill(notices, result.rows.filter(t => t.failing).slice(0, 3).map(failure));
    return result;
  }, {sort: 0, empty: ['There are no tiered topics. ', howToEnable()]});
  view.show({title}, notices, list,
    h('p.muted', 'Local sizes are those of one replica. Recent records can be both local and remote.'));
}

// tiering is the tab of a topic.
export function tiering(view, name) {
  const notices = h('.stack'), tiles = h('.tiles'), empty = h('span');
  const list = table('Partitions', [
    column('Partition', p => p.partition, (n, p) => [n, ' ', p.problem && badge('Failing', 'bad')]),
    column('Leader', p => p.leader),
    numeric('Start', p => p.log_start),
    numeric('Local start', p => p.local_start),
    numeric('Remote end', p => p.remote_end),
    numeric('High watermark', p => p.high_watermark),
    numeric('Remote', p => p.remote_bytes < 0 ? null : p.remote_bytes, bytes),
    numeric('Due for upload', p => p.pending_bytes, bytes),
  ], {search: true, sort: 0, empty});
  view.poll(async () => {
    const {summary: t, partitions} = await view.api(path`api/tiering/${name}`);
    fill(notices, t?.failing > 0 && failure(t),
      t?.incomplete && notice('warn', 'Some partitions are missing', 'Their leaders are unavailable.'));
    fill(tiles, t && [tile('State', ...state(t)), tile('Local size', bytes(t.local_bytes)),
      tile('Remote size', bytes(t.remote_bytes)), tile('Due for upload', bytes(t.pending_bytes))]);
    fill(empty, t ? 'No segment has been uploaded yet.' : ['This topic is not tiered. ', howToEnable()]);
    list.show(partitions);
  });
  return [notices, tiles, list];
}
