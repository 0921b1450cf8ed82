import {path} from '../api.js';
import {byteRate, count, seconds} from '../format.js';
import {listing} from '../listing.js';
import {column, fill, h, notice, numeric, twoLines} from '../ui.js';

export const title = 'Clients';
export const icon = 'M4 5h16v11H4zM2 20h20';

export function render(view) {
  const notices = h('.stack');
  const list = listing(view, 'Connected clients', [
    column('Client ID', c => c.client_id,
      (id, c) => twoLines(id || '–', `${c.software} ${c.software_version}`), 'narrow'),
    column('Principal', c => c.principal, (principal, c) => twoLines(principal, c.host), 'narrow'),
    numeric('Broker', c => c.broker, String),
    numeric('Connections', c => c.connections, (n, c) => twoLines(count(n), `for ${seconds(c.age_seconds)}`)),
    numeric('Requests/s', c => c.requests_per_second),
    numeric('Produced', c => c.produced_bytes_per_second, byteRate),
    numeric('Fetched', c => c.fetched_bytes_per_second, byteRate),
  ], async filter => {
    const result = await view.api(path`api/clients?filter=${filter}`);
    fill(notices,
      result.missing && notice('warn', `The clients of broker ${result.missing.join(', ')} are unknown`),
      result.omitted > 0 && notice('info', `The ${count(result.omitted)} least busy clients are left out`,
        'The filter does not find them, but highwater cluster clients does.'));
    return result;
  }, {empty: 'No client is connected.'});
  view.show({title}, notices, list, h('p.muted', 'A client has one row for each broker. Rates cover two seconds.'));
}
