// The differences between two texts, side by side.
import {count} from './format.js';
import {badge, button, fill, h} from './ui.js';

const maxEdits = 2000; // bounds the time and memory of a comparison
const maxRows = 5000, context = 3;

// commonLines returns the index pairs of a longest common subsequence, or null if a and b differ in more than maxEdits
// lines. See Myers, "An O(ND) Difference Algorithm and Its Variations" (1986). In rounds[d], entry i is the furthest
// path with d - i insertions and i deletions.
function commonLines(a, b) {
  const rounds = [];
  const start = (d, i) => { // returns the entry of the previous round that entry i extends, and its new position in a
    const before = rounds[d - 1];
    if (d === 0) return [0, 0];
    return i === 0 || i < d && before[i - 1] < before[i] ? [i, before[i]] : [i - 1, before[i - 1] + 1];
  };
  for (let d = 0; d <= maxEdits; d++) {
    rounds.push(new Int32Array(d + 1));
    for (let i = 0; i <= d; i++) {
      let [, x] = start(d, i), y = x + d - 2 * i;
      while (x < a.length && y < b.length && a[x] === b[y]) [x, y] = [x + 1, y + 1];
      rounds[d][i] = x;
      if (x < a.length || y < b.length) continue;
      const pairs = [];
      for (; d >= 0; d--) {
        const [previous, first] = start(d, i);
        for (x = rounds[d][i] - 1; x >= first; x--) pairs.push([x, x + d - 2 * i]);
        i = previous;
      }
      return pairs.reverse();
    }
  }
  return null;
}

// align returns rows {left, right, same}, whose sides are line indexes or null. A comma at the end of a line does not
// count, so that a new last element in JSON leaves the one before it unchanged.
export function align(a, b) {
  const keys = lines => lines.map(line => line.replace(/,$/, ''));
  const pairs = commonLines(keys(a), keys(b)), rows = [];
  let x = 0, y = 0;
  for (const [left, right] of [...pairs ?? [], [a.length, b.length]]) {
    while (x < left || y < right) rows.push({left: x < left ? x++ : null, right: y < right ? y++ : null, same: false});
    if (left < a.length) rows.push({left: x++, right: y++, same: true});
  }
  return {rows, aligned: pairs != null};
}

// difference returns a card that compares two {name, text}. It folds the lines that are far from a change.
export function difference(title, before, after) {
  const [a, b] = [before, after].map(({text}) => text ? text.trimEnd().split(/\r?\n/) : []);
  const {rows, aligned} = align(a, b), changed = rows.filter(row => !row.same), body = h('.diff');
  const side = (lines, i, tag) => [h('span.muted', i == null ? '' : i + 1), h(i == null ? '.absent' : tag, lines[i])];
  const line = ({left, right, same}) => [side(a, left, same ? '' : 'del'), side(b, right, same ? '' : 'ins')];
  const isNearChange = i => rows.slice(Math.max(0, i - context), i + context + 1).some(row => !row.same);
  function render(folding) {
    const shown = []; // rows, and the lengths of folded runs
    rows.forEach((row, i) => {
      if (!folding || isNearChange(i)) shown.push(row);
      else shown.push(typeof shown.at(-1) === 'number' ? shown.pop() + 1 : 1);
    });
    const fold = n => h('.fold', button(`${count(n)} unchanged line${n > 1 ? 's' : ''}`, () => render(false), 'link'));
    fill(body, h('b', before.name), h('b', after.name),
      shown.slice(0, maxRows).map(row => typeof row === 'number' ? fold(row) : line(row)),
      shown.length > maxRows && h('.fold.muted', `Only the first ${count(maxRows)} rows are shown.`));
  }
  render(true);
  const lines = key => count(changed.filter(row => row[key] != null).length);
  return h('section.card.table', h('.row', h('h2.grow', title),
    !aligned ? badge('Too different to align', 'warn') : changed.length === 0 ? badge('No differences') :
      [badge(`${lines('left')} removed`, 'bad'), badge(`${lines('right')} added`, 'good')]), body);
}
