// Navigation and sign-in. The module pages/NAME.js serves #/NAME/ARGUMENT/..., and exports title, icon (an SVG path
// in a 24 by 24 box) and render(view, ...arguments).
import {api, base64, credentials, path} from './api.js';
import {button, dependent, fill, h, input, label, link, notice, select, svg, values} from './ui.js';

const sections = {
  Cluster: ['overview', 'brokers', 'clients', 'healing', 'reassignments'],
  Data: ['topics', 'groups', 'schemas', 'transactions', 'dead-letters'],
  Storage: ['tiering', 'mirrors', 'backups', 'trash'],
  Access: ['users', 'acls', 'quotas'],
};
// The permission on the cluster without which a page shows only a denial.
const needs = {
  overview: 'DESCRIBE', brokers: 'DESCRIBE', clients: 'DESCRIBE', healing: 'DESCRIBE', reassignments: 'DESCRIBE',
  backups: 'DESCRIBE', users: 'DESCRIBE', acls: 'DESCRIBE', mirrors: 'DESCRIBE_CONFIGS', quotas: 'DESCRIBE_CONFIGS',
};
const isOffered = name => !needs[name] || session.on_cluster.includes(needs[name]);
const names = Object.values(sections).flat();

const pages = new Map(await Promise.all(names.map(async name => [name, await import(`./pages/${name}.js`)])));
const [main, nav, footer, menu] = ['main', 'nav', 'footer', '.menu'].map(tag => document.querySelector(tag));
let session, current, typed = {};

// View is one visit to a page. Its requests and timers end when the user leaves.
class View {
  #abort = new AbortController();
  #failures = new Map();
  #alerts = h('.stack', {role: 'alert'});
  #permissions = new Map();
  session = session;
  query = new URLSearchParams(location.hash.split('?').slice(1).join('?'));

  get closed() { return this.#abort.signal.aborted; }
  close() { this.#abort.abort(); }
  reload() { navigate(); }
  open(hash) { history.pushState(null, '', hash); navigate(); }
  api(url, options) { return api(url, {...options, signal: this.#abort.signal}); }

  // remember puts values into the address, from which a later visit finds them in its query.
  remember(values) { history.replaceState(null, '', `${location.hash.split('?')[0]}?${new URLSearchParams(values)}`); }

  // may reports whether the user may perform an operation on the cluster.
  may(operation) { return session.on_cluster.includes(operation); }

  // onCluster returns element if the user may perform an operation on the cluster.
  onCluster(operation, element) { return this.may(operation) ? element : null; }

  // offer shows element only if the user may perform an operation on a resource or, without a name, on any of its type.
  offer(operation, type, name, element) {
    if (type === 'TOPIC' && ['CREATE', 'DELETE'].includes(operation) && this.may(operation)) return element;
    const url = path`api/permissions?type=${type}&name=${name}`, wrapper = h('span.offer', {hidden: true}, element);
    if (!this.#permissions.has(url)) {
      const entry = {};
      // If the permissions are unknown, the action reports its own denial.
      entry.loaded = this.api(url).catch(() => null).then(list => { entry.has = op => list?.includes(op) ?? true; });
      this.#permissions.set(url, entry);
    }
    const entry = this.#permissions.get(url), update = () => { wrapper.hidden = !entry.has(operation); };
    if (entry.has) update(); // at once, so that a table finds its cell unchanged
    else entry.loaded.then(update);
    return wrapper;
  }

  // show sets the content. parent is a link that precedes the title.
  show({title, parent, actions}, ...content) {
    document.title = `${title} · Highwater`;
    fill(main, h('header.row', h('h1.grow', parent && h('span.muted', parent, ' / '), title), h('.row', actions)),
      this.#alerts, content);
  }

  // attempt runs task, and shows its error until it succeeds.
  async attempt(task) {
    try {
      await task();
      this.#failures.delete(task);
    } catch (error) {
      this.#failures.set(task, error);
    }
    if (this.closed) return;
    const errors = new Map([...this.#failures.values()].map(error => [error.message, error.status]));
    fill(this.#alerts, [...errors].map(([message, status]) =>
      status === 403 ? notice('warn', 'Permission denied', message) : notice('bad', message)));
    main.classList.toggle('failed', errors.size > 0);
  }

  // poll repeats task while the tab is visible, and less often if it is slow.
  async poll(task, interval = 3000) {
    for (let first = true; !this.closed; first = false) {
      const began = performance.now();
      if (first || !document.hidden) await this.attempt(task);
      const pause = Math.max(interval, Math.min(15000, 3 * (performance.now() - began)));
      await new Promise(resolve => setTimeout(resolve, pause));
    }
  }
}

function navigate() {
  if (!session) return;
  const [first, ...rest] = location.hash.split('?')[0].slice(2).split('/'), name = first || names.find(isOffered);
  const entry = id => h('a', {href: `#/${id}`, 'aria-current': id === name && 'page'},
    svg('svg', {viewBox: '0 0 24 24', 'aria-hidden': true}, svg('path', {d: pages.get(id).icon})), pages.get(id).title);
  fill(nav, Object.entries(sections).map(([heading, ids]) =>
    ids.some(isOffered) && h('', h('h2', heading), ids.filter(isOffered).map(entry))));
  menu.ariaExpanded = false;
  main.classList.remove('failed');
  current?.close();
  current = new View();
  current.show({title: 'Page not found'}, link('#/', 'Go to the first page'));
  current.attempt(() => pages.get(name)?.render(current, ...rest.map(decodeURIComponent)));
}

function signIn(rejected) {
  session = null;
  current?.close();
  credentials.clear();
  document.title = 'Sign in · Highwater';
  if (!rejected) typed = {};
  function onsubmit(event) {
    event.preventDefault();
    const {method, user, password, token} = values(event.target);
    typed = {method, user};
    if (user?.includes(':')) {
      fill(failure, notice('bad', 'A user whose name has a colon cannot sign in with a password over HTTP.'));
      return;
    }
    credentials.set(token ? `Bearer ${encodeURI(token.trim())}` : `Basic ${base64(`${user}:${password}`)}`);
    start();
  }
  const method = select('method', {password: 'User and password', token: 'Access token'});
  const failure = h('.stack', rejected && notice('bad', 'The credentials are invalid or have expired.'));
  method.value = typed.method ?? 'password';
  const secret = {type: 'password', required: true};
  fill(nav);
  fill(footer);
  fill(main, h('form.card.stack.login', {onsubmit}, h('h1', 'Sign in'),
    h('p.muted', 'Use the credentials of a Kafka client. Its ACLs apply here too.'),
    failure, label('Method', method),
    dependent(method, {password: input('User', 'user', {required: true, autocomplete: 'username', value: typed.user})}),
    dependent(method, {
      password: input('Password', 'password', {...secret, autocomplete: 'current-password'}),
      token: input('Token', 'token', secret),
    }),
    h('button.primary', 'Sign in')));
}

async function start() {
  try {
    session = await api('api/session');
  } catch (error) {
    if (error.status === 401) return;
    fill(main, notice('bad', error.message));
    setTimeout(start, 2000);
    return;
  }
  fill(footer, h('', session.principal), h('', `Broker ${session.node} · ${session.version}`),
    credentials.get() && button('Sign out', () => signIn(false)));
  navigate();
}

menu.onclick = () => { menu.ariaExpanded = menu.ariaExpanded !== 'true'; };
addEventListener('hashchange', navigate);
addEventListener('unauthenticated', () => {
  // Of several requests that fail together, the later ones must not replace the form and its notice.
  if (credentials.get() || !main.querySelector('.login')) signIn(Boolean(credentials.get()));
});
start();
