import {clock} from './format.js';
import {fill, h, svg} from './ui.js';

const left = 74, right = 18, top = 8, bottom = 142;

// ceiling returns a round number of at least n, whose half is round too.
function ceiling(n) {
  const unit = 10 ** Math.floor(Math.log10(n));
  return unit * ([1, 2, 3, 4, 6, 8].find(step => step * unit >= n) ?? 10);
}

// runs splits points at unknown values.
function runs(points) {
  const all = [[]];
  for (const point of points) {
    if (point[1] == null) all.push([]);
    else all.at(-1).push(point);
  }
  return all.filter(run => run.length);
}

// trafficSeries returns one field of a broker's samples, with a gap where it has none.
export function trafficSeries(samples, field) {
  const longest = 15000; // three intervals
  return samples.flatMap((s, i) =>
    [...s.time - samples[i - 1]?.time > longest ? [[s.time - 1, null]] : [], [s.time, s[field]]]);
}

// chart returns a card whose method show takes up to five series as {name: [[milliseconds, value], ...]}.
// The vertical axis reaches at least `least`.
export function chart(title, format, least) {
  let series = [], pointer = null;
  const legend = h('.row'), plot = svg('svg', {
    role: 'img', 'aria-label': 'Chart over time',
    onpointermove: event => { pointer = event.clientX - plot.getBoundingClientRect().left; render(); },
    onpointerleave: () => { pointer = null; render(); },
  });

  function render() {
    const points = series.flatMap(([, list]) => list), edge = plot.clientWidth - right;
    if (!points.length) {
      fill(plot, svg('text', {x: '50%', y: '45%', 'text-anchor': 'middle'}, 'No samples yet'));
      return;
    }
    const end = Math.max(...points.map(p => p[0])), start = Math.min(end - 30000, ...points.map(p => p[0]));
    const most = ceiling(Math.max(least, ...points.map(p => p[1])));
    const x = t => left + (edge - left) * (t - start) / (end - start), y = v => bottom - (bottom - top) * v / most;
    const distance = p => Math.abs(x(p[0]) - (pointer ?? edge));
    const [at] = points.reduce((a, b) => distance(b) < distance(a) ? b : a);
    fill(plot,
      [0, most / 2, most].map(v => [
        svg('line', {x1: left, x2: edge, y1: y(v), y2: y(v)}),
        svg('text', {x: left - 8, y: y(v) + 4, 'text-anchor': 'end'}, format(v)),
      ]),
      Object.entries({start, middle: (start + end) / 2, end}).map(([anchor, t]) =>
        svg('text', {x: x(t), y: bottom + 17, 'text-anchor': anchor}, clock(t))),
      pointer != null && svg('line', {x1: x(at), x2: x(at), y1: top, y2: bottom}),
      series.map(([, list], i) => runs(list).map(run => {
        const d = `M${run.map(([t, v]) => `${x(t)},${y(v)}`).join('L')}h0`;
        return svg('g', {class: `series${i}`},
          svg('path', {class: 'area', d: `${d}V${bottom}H${x(run[0][0])}`}), svg('path', {class: 'line', d}));
      })));
    fill(legend, series.map(([name, list], i) =>
      h(`span.legend.series${i}`, `${name} `, h('b', format(list.find(([t]) => t === at)?.[1])))));
  }

  const card = h('section.card.chart', h('.row', h('h2.grow', title), legend), plot);
  new ResizeObserver(() => requestAnimationFrame(render)).observe(card);
  return Object.assign(card, {show(all) { series = Object.entries(all); render(); }});
}
