// The configuration of brokers, and the columns that it shares with that of a topic.
import {path} from '../api.js';
import {bytes, seconds} from '../format.js';
import {badge, code, column, fill, h, link, notice, select, table} from '../ui.js';

// The sources of a value, in order of precedence.
const sources = {
  topic: 'Topic', broker: 'Dynamic, this broker', cluster: 'Dynamic, all brokers', startup: 'Broker startup',
  default: 'Default',
};
const order = Object.keys(sources);

export const sourceColumn = column('Source', c => sources[c.source],
  (text, c) => badge(text, c.source === 'default' ? '' : 'info'));

// byPrecedence puts the configs that have been set first, and keeps the values of each together.
export function byPrecedence(configs, nameOf) {
  const ranked = configs.toSorted((a, b) => order.indexOf(a.source) - order.indexOf(b.source));
  return [...Map.groupBy(ranked, nameOf).values()].flat();
}

export function configValue(name, value) {
  const readable = value >= (name.endsWith('.ms') ? 1 : 1000) && value < 2 ** 53 &&
    (name.endsWith('.ms') ? seconds(value / 1000) : name.endsWith('.bytes') && bytes(Number(value)));
  return [code(value || null, 'empty'), readable && h('span.muted', '\u2003', readable)];
}

// renderConfigs shows the configs of one broker or, without one, of all.
export function renderConfigs(view, broker = '') {
  let configs = [], variants = new Map();
  const missing = h('.stack'), differs = c => variants.get(c.key).length > 1;
  const tests = {all: () => true, set: c => c.source !== 'default', differing: differs};
  const show = select('show', {all: 'All configs', set: 'Not the default', ...!broker && {differing: 'Differing'}});
  const update = () => list.show(configs.filter(tests[show.value]));
  const overridden = c => c.secret ? [] : c.overrides.map(o => h('small.muted',
    `Overrides ${o.key === c.key ? '' : `${o.key}=`}${o.value || 'empty'} (${sources[o.source].toLowerCase()})`));
  const list = table('Configuration', [
    column('Name', c => c.key, String, 'name'),
    column('Value', c => c.value ?? '',
      (value, c) => [c.secret ? badge('Sensitive, hidden') : configValue(c.key, value), overridden(c)], 'prose'),
    sourceColumn,
    column('Changes', c => c.dynamic ? 'While running' : 'At a restart'),
    !broker && column('Brokers', c => c.brokers.join(', '), (ids, c) => differs(c) ? badge(ids, 'warn') : ids, 'few'),
  ].filter(Boolean), {search: true, tools: show, empty: 'There are no such configs.'});
  Object.assign(show, {ariaLabel: 'Show', onchange: update});
  view.show({
    title: broker ? `Broker ${broker}` : 'Configuration', parent: link('#/brokers', 'Brokers'),
    actions: broker ? link('#/brokers/configuration', 'Compare all brokers') : null,
  }, missing, h('p.muted', code('highwater cluster config set'), ' changes a config while the brokers run.'), list);
  view.poll(async () => {
    const result = await view.api(path`api/brokers/configs?broker=${broker}`);
    fill(missing, result.missing && notice('warn', 'Some brokers are missing', result.missing));
    configs = byPrecedence(result.configs, c => c.key);
    variants = Map.groupBy(configs, c => c.key);
    update();
  }, 15000);
}
