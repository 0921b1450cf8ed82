// Elements. Strings always become text nodes.
import {count} from './format.js';

export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter(child => child != null && child !== false));
  return element;
}

function build(element, classes, children) {
  if (classes.length) element.setAttribute('class', classes.join(' '));
  for (const [name, value] of Object.entries(children[0]?.constructor === Object ? children.shift() : {})) {
    if (name.startsWith('on')) element[name] = value;
    else if (value != null && value !== false) element.setAttribute(name, value);
  }
  return fill(element, children);
}

// h('tag.class', {attribute, onevent}, ...children) creates an element. The attributes are optional.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElement(tag || 'div'), classes, children);
}

export const svg = (tag, ...rest) => build(document.createElementNS('http://www.w3.org/2000/svg', tag), [], rest);

// A tone is good, info, warn or bad.
export const badge = (text, tone = '') => h(`span.badge.${tone}`, text);
export const notice = (tone, title, ...text) => h(`.notice.${tone}`, h('b', title), text);
export const tile = (name, value, tone = '') => h(`.card.tile.${tone}`, h('span.muted', name), h('b', value));
export const link = (href, text) => h('a', {href}, text);
export const button = (text, onclick, style = '') => h(`button.${style}`, {type: 'button', onclick}, text);
export const label = (text, control) => h('label', h('span', text), control);
export const input = (text, name, attributes) => label(text, h('input', {name, autocomplete: 'off', ...attributes}));
export const select = (name, options) =>
  h('select', {name}, Object.entries(options).map(([value, text]) => h('option', {value}, text)));
export const values = form => Object.fromEntries(new FormData(form));
export const code = (text, missing = 'null') => text == null ? h('i.muted', missing) : h('code', text);

// data shows a part of a record, such that no text looks like binary data, null or nothing.
export const data = ({text, binary}, missing = 'null', tag = 'code') =>
  text == null ? badge(missing) : text === '' ? badge('empty') : [binary && badge('Binary', 'info'), h(tag, text)];
export const twoLines = (first, second) => [first, h('small.muted', second)];

export function bar(fraction, tone = 'info') {
  const filled = h('');
  filled.style.width = `${100 * fraction || 0}%`;
  return h(`.bar.${tone}`, filled);
}

// dependent shows each labelled input only while the select has the value that is its key.
export function dependent(control, labels) {
  const update = () => {
    for (const [value, l] of Object.entries(labels)) l.hidden = l.lastChild.disabled = control.value !== value;
  };
  control.addEventListener('change', update);
  update();
  return Object.values(labels);
}

// column describes a column that sorts and filters by value(row), and shows render(value, row).
export const column = (title, value, render = v => v, style = '') => ({title, value, render, style});
export const numeric = (title, value, render = count) => column(title, value, render, 'number');
export const rowActions = render => column('', () => '', (_, row) => render(row), 'actions');

const pageRows = 50;
const collator = new Intl.Collator('en', {numeric: true});
const compare = (a, b) => typeof a === 'string' ? collator.compare(a, b) : (a ?? -1) - (b ?? -1);

// table returns a card whose method show(rows) keeps the order, filter and page. It renders only one page.
export function table(title, columns, {empty = 'None', search = false, tools, sort = -1, order = 1} = {}) {
  let rows, page = 0;
  const turn = to => { page = to; render(); };
  const filter = h('input', {type: 'search', placeholder: 'Filter', 'aria-label': 'Filter', oninput: () => turn(0)});
  const heads = columns.map((c, i) => h(`th.${c.style}`, c.title && button(c.title, () => {
    [sort, order] = [i, sort === i ? -order : 1];
    turn(0);
  })));
  const body = h('tbody');
  const status = h('.empty', h('span.loading', 'Loading…'), h('span.unavailable', 'Not available'));
  const range = h('span.muted.grow');
  const previous = button('Previous', () => turn(page - 1)), next = button('Next', () => turn(page + 1));
  const pager = h('.row.pager', {hidden: true}, range, previous, next);

  function render(refresh) {
    if (!rows) return;
    const text = filter.value.toLowerCase();
    const matches = row => columns.some(c => String(c.value(row) ?? '').toLowerCase().includes(text));
    const found = text ? rows.filter(matches) : [...rows];
    if (sort >= 0) found.sort((a, b) => order * compare(columns[sort].value(a), columns[sort].value(b)));
    heads.forEach((th, i) => { th.ariaSort = i !== sort ? null : order > 0 ? 'ascending' : 'descending'; });
    page = Math.max(0, Math.min(page, Math.ceil(found.length / pageRows) - 1));
    const first = page * pageRows, shown = found.slice(first, first + pageRows);
    const fresh = shown.map(row => h('tr', columns.map(c => h(`td.${c.style}`, c.render(c.value(row), row)))));
    if (refresh && fresh.length === body.rows.length) fresh.forEach((tr, i) => patch(body.rows[i], tr));
    else fill(body, fresh);
    fill(status, rows.length ? 'Nothing matches the filter.' : empty).hidden = found.length > 0;
    fill(range, `${count(first + 1)}–${count(first + shown.length)} of ${count(found.length)}`);
    pager.hidden = found.length <= pageRows;
    previous.disabled = page === 0;
    next.disabled = first + pageRows >= found.length;
  }

  body.onpointerover = ({target}) => { // shows what a cell cuts off
    if (target.scrollWidth > target.clientWidth && target.matches('td')) target.title = target.textContent;
  };
  const card = h('section.card.table', h('.row', h('h2.grow', title), tools, search && filter),
    h('.scroll', h('table', h('thead', h('tr', heads)), body)), status, pager);
  return Object.assign(card, {show(all) { rows = all; render(true); return card; }});
}

// patch keeps unchanged cells, and so the focus and the selection. A kept button takes the handler of its new row,
// which can differ in what no cell shows.
function patch(old, fresh) {
  [...fresh.cells].forEach((td, i) => {
    const cell = old.cells[i], buttons = td.querySelectorAll('button');
    if (!td.isEqualNode(cell)) cell.replaceWith(td);
    else cell.querySelectorAll('button').forEach((kept, j) => { kept.onclick = buttons[j].onclick; });
  });
}

// dialog opens a form. It closes when submit(values) succeeds, and otherwise shows the error. It cannot be dismissed
// in between, because a request that has been sent cannot be taken back.
export function dialog(title, content, {action, dismiss = 'Cancel', tone = '', submit}) {
  const failure = h('.stack', {role: 'alert'}), confirm = action && h(`button.primary.${tone}`, action);
  const cancel = button(dismiss, () => box.close());
  const waiting = h('span.muted', {hidden: true}, 'Waiting for the broker…');
  function setBusy(busy) {
    confirm.disabled = cancel.disabled = busy;
    waiting.hidden = !busy;
    box.setAttribute('closedby', busy ? 'none' : 'closerequest');
  }
  async function onsubmit(event) {
    event.preventDefault();
    setBusy(true);
    try {
      await submit(values(event.target));
      box.close();
    } catch (error) {
      fill(failure, notice('bad', error.message, error.unanswered && 'It may have carried out the request.'));
    }
    setBusy(false);
  }
  const box = h('dialog', {'aria-label': title, onclose: () => box.remove(), oncancel: () => !cancel.disabled},
    h('form.stack', {onsubmit}, h('h2', title), content, failure, h('.row', h('.grow', waiting), cancel, confirm)));
  document.querySelector('main').append(box);
  box.showModal();
}

// confirmDeletion calls remove once the user has typed the name.
export function confirmDeletion(name, consequence, remove, action = 'Delete') {
  dialog(`${action} ${name}?`, [h('.stack', consequence), input('Type the name to confirm', 'typed')], {
    action, tone: 'bad',
    submit({typed}) {
      if (typed !== name) throw new Error('The name does not match.');
      return remove();
    },
  });
}
