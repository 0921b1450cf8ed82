// Tables whose rows the broker filters and limits.
import {count} from './format.js';
import {fill, h, table} from './ui.js';

// listing returns a table that polls load(filter) for {rows, total}. Its method refresh loads the rows at once, as does
// a change to one of options.tools. options.filter is the first filter.
export function listing(view, title, columns, load, options) {
  const {tools = [], placeholder = 'Filter', interval = 5000} = options;
  let timer, loads = 0;
  const filter = h('input', {type: 'search', placeholder, 'aria-label': placeholder, value: options.filter});
  const cut = h('.row.pager.muted', {hidden: true});
  const empty = h('span');
  const card = table(title, columns, {...options, empty, tools: [tools, filter]});
  async function update() {
    const number = ++loads, text = filter.value, {rows, total} = await load(text);
    if (number !== loads) return;
    fill(empty, text ? 'Nothing matches the filter.' : options.empty);
    fill(cut, `Only the first ${count(rows.length)}${total < Infinity ? ` of ${count(total)}` : ''} are listed. `,
      'Filter to see others.').hidden = rows.length >= total;
    card.show(rows);
  }
  const refresh = () => view.attempt(update);
  filter.oninput = () => { clearTimeout(timer); timer = setTimeout(refresh, 250); };
  for (const tool of tools) tool.onchange = refresh;
  card.firstChild.after(cut);
  view.poll(update, interval);
  return Object.assign(card, {refresh});
}
