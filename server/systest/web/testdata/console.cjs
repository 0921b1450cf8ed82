// Drives the console in Chromium and saves a screenshot of every page. TestTools_Console prepares the clusters.
const assert = require('node:assert/strict');
const {
  act, broker, call, choose, click, closed, encode, eventually, fits, go, row, run, save, see, signIn, submit, type,
  wide,
} = require('./browser.cjs');

const [secureBroker, thirdBrokerPID, mirrorBroker] = process.argv.slice(5);
const markup = '<img src=x onerror=alert(1)>';
const narrow = {width: 400, height: 800};
let page;

// visit saves a page in both sizes. Only its tables may be wider than the window.
async function visit(route, text) {
  const name = route.replaceAll('/', '-');
  await go(route);
  await see(text);
  await save(name);
  await page.setViewportSize(narrow);
  await save(`narrow-${name}`);
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  await page.setViewportSize(wide);
  assert(width <= narrow.width, `${route} is ${width} pixels wide`);
  assert.equal(await page.locator('main img, [role=alert] .notice').count(), 0, route);
}

const steps = {
  async signIn() {
    await page.goto(`${secureBroker}/console`);
    for (const [password, result] of [['wrong', 'credentials are invalid'], ['secret', 'The cluster is healthy']]) {
      await signIn('admin', password);
      await see(result);
    }
    for (const [name, text] of Object.entries({
      'Reassignments': 'No partition is moving', 'Schemas': 'no schemas', 'Transactions': 'no such transactions',
      'Dead letters': 'no dead-letter topics', 'Tiered storage': 'no tiered topics', 'Backups': 'never been backed up',
      'Deleted topics': 'trash is empty', 'ACLs': 'no ACLs', 'Quotas': 'no quotas', 'Users': 'SCRAM-SHA-256',
    })) {
      await page.getByRole('link', {name, exact: true}).first().click();
      await see(text);
      await save(`empty-${name.replace(' ', '-').toLowerCase()}`);
    }
    await page.goto(`${secureBroker}/console/#/brokers/configuration/1`);
    await choose('show', 'set');
    await row(/jwks\.endpoint\.urlSensitive, hiddenBroker startup/).waitFor();
    await fits('broker-secret');
    await page.getByRole('link', {name: 'Users', exact: true}).click();
    await click('Add user');
    await submit({name: 'guest', password: 'one', again: 'two'}, 'Save');
    await see('The passwords differ');
    await submit({again: 'one'}, 'Save', 'add-user');
    await row('guest').waitFor();
    await click('Sign out');
    await signIn('guest', 'one');
    await see('User:guest needs the DESCRIBE permission on the cluster to see its users');
    await see('Not available');
    await save('denied');
    await page.goto(`${secureBroker}/console/#/brokers/configuration`);
    await see('User:guest needs the DESCRIBE_CONFIGS permission');
    await page.goto(`${secureBroker}/console/#/topics/orders/consumers`);
    await see('TOPIC_AUTHORIZATION_FAILED');
    await save('denied-consumers');
    await click('Sign out');
    await signIn('admin', 'secret');
    await page.getByRole('link', {name: 'ACLs', exact: true}).first().click();
    await click('Add ACLs');
    await choose('resource_type', 'CLUSTER');
    await page.getByLabel('ALL', {exact: true}).check();
    await submit({principal: 'User:guest'}, 'Add');
    await see('kafka-cluster');
    await page.getByRole('link', {name: 'Overview', exact: true}).first().click();
    await click('Sign out');
    await signIn('guest', 'one');
    await see('may not describe all topics');
    assert.equal(await page.getByText('The cluster is healthy').count(), 0);
    await click('Sign out');
    await page.reload();
    await see('Use the credentials');
    await save('sign-in');
  },

  async messages() {
    await go('topics');
    await click('Create topic');
    await type('name', 'scratch');
    await click('Create');
    await see('High watermark');
    const timestamp = Date.now() - 6 * 86400e3;
    await call('/topics/scratch/messages',
      {messages: [{key: markup, value: encode(markup), headers: {[markup]: markup}, timestamp}]});
    await click('Publish message');
    await type('value', '{"id":12345678901234567891,"city":"Zürich"}');
    await click('Publish');
    await see('2 shown');
    await page.locator('tbody button').last().click();
    await page.locator('dialog tr', {hasText: markup + markup}).waitFor();
    assert.equal(await page.locator('main img').count(), 0);
    await Promise.all([page.waitForEvent('download'), click('Download value')]);
    await page.locator('tbody button').first().click();
    await see('"id": 12345678901234567891,');
    await save('message');
    await click('Close');
    for (const [from, at] of [['offset', '1'], ['time', new Date(Date.now() - 2 * 86400e3).toJSON().slice(0, 16)]]) {
      await choose('from', from);
      await type(from, at);
      await click('Search');
      await see('1 shown, 1 read');
    }
    await type('filter', 'needle');
    await choose('from', 'tail');
    await see(/^Live$/);
    await call('/topics/scratch/messages', {messages: [{value: encode('other')}, {value: encode('a Needle')}]});
    await see('1 shown, 2 read');
  },

  async groups() {
    const offsets = `/consumers/${encodeURIComponent(markup)}/offsets`;
    await call(offsets, {offsets: [{topic: 'scratch', partition: 0, offset: 0}]});
    await go('groups');
    await see('Retention risk');
    await save('groups');
    await page.getByRole('link', {name: markup}).click();
    await see('86% of retention.ms');
    await click('Reset offsets');
    await choose('to', 'end');
    await click('Preview');
    await see('Skips 4');
    await save('reset');
    assert.equal((await call(offsets)).offsets[0].offset, 0);
    await click('Reset');
    await closed();
    assert.equal((await call(offsets)).offsets[0].offset, 4);
    await go('groups/fulfilment');
    await page.locator('.legend', {hasText: 'orders'}).waitFor();
    await save('group');
  },

  async schemasAndShareGroups() {
    const schema = JSON.stringify({type: 'record', name: 'R', fields: [{name: 'amount', type: 'int'}]});
    const {id} = await call('/subjects/scratch-value/versions', {schema});
    await call('/topics/scratch/messages', {messages: [{value: encode([0, 0, 0, 0, id, 14])}]});
    await go('topics/scratch/messages');
    await see('{"amount":7}');
    await go('groups/receipts');
    await see(/^share$/);
    await page.locator('.legend', {hasText: 'payments'}).waitFor();
    await save('share-group');
  },

  async configureAndDelete() {
    await go('topics/scratch/configuration');
    await page.locator('tr', {hasText: /^retention\.ms/}).getByRole('button').click();
    await type('value', '7200000');
    await click('Apply');
    await submit({typed: 'scratch'}, 'Shorten');
    await closed();
    await see('2 h');
    await page.evaluate(() => scrollTo(0, 0));
    await fits('configuration');
    await click('Delete topic');
    await click('Delete');
    await see('does not match');
    await call('/topics/scratch/metadata');
    await type('typed', 'scratch');
    await click('Delete');
    await see('All topics');
    assert.equal((await fetch(`${broker}/topics/scratch/metadata`)).status, 404);
  },

  async trash() {
    await go('trash');
    await act('scratch', 'Undelete');
    await submit({as: 'restored'}, 'Undelete', 'undelete');
    await see('older than retention.ms');
    await submit({}, 'Undelete anyway');
    await see('High watermark');
    await call('/console/api/topics', {name: 'orders-v1', partitions: 3});
    for (const topic of ['restored', 'orders-v1']) await call(`/console/api/topics/${topic}`, {}, 'DELETE');
    await go('trash');
    await act('restored', 'Purge');
    await submit({typed: 'restored'}, 'Purge');
    await row('restored').waitFor({state: 'detached'});
  },

  async schemas() {
    const order = (...fields) => JSON.stringify({type: 'record', name: 'Order', fields});
    const id = {name: 'id', type: 'long'}, note = {name: 'note', type: 'string'};
    await go('schemas');
    await click('Register schema');
    await submit({subject: 'orders-value', schema: order(id)}, 'Register');
    await click('Add version');
    await submit({schema: order(id, note)}, 'Register');
    await page.locator('dialog .notice').waitFor();
    await submit({schema: order(id, {...note, default: markup})}, 'Register', 'add-schema');
    await closed();
    await see(markup);
    await click('Compatibility');
    await choose('level', 'FULL_TRANSITIVE');
    await submit({}, 'Apply');
    await see('full transitive');
    await choose('version', '1');
    await page.getByText(markup).waitFor({state: 'detached'});
    await go('schemas/scratch-value');
    await click('Delete subject');
    await submit({typed: 'scratch-value'}, 'Delete');
    await see('Latest version');
    assert.deepEqual(await call('/subjects'), ['orders-value']);
  },

  async fieldFilter() {
    await call('/console/api/topics', {name: 'mixed', partitions: 1});
    const schema = 'syntax = "proto3"; message Payment { int64 cents = 1; bool paid = 2; }';
    const {id} = await call('/subjects/mixed-value/versions', {schemaType: 'PROTOBUF', schema});
    await call('/topics/mixed/messages', {messages: [
      {key_base64: encode([0, 255]), value: encode([0, 0, 0, 0, id, 0, 8, 7])},
      {key: 'k'.repeat(5000), value: encode(JSON.stringify({padding: 'x'.repeat(900_000), cents: 9}))},
      {key: 'gone', value: null, headers: {'trace-id': markup}}, {value: encode([255, 254])},
    ]});
    await go('topics/mixed/messages');
    await see('4 shown');
    const search = where => type('where', where).then(() => click('Search'));
    for (const [where, text] of Object.entries({
      'value.paid == false': '{"cents":"7","paid":false}', [`headers.trace-id == '${markup}'`]: 'tombstone',
      'key == 0x00ff': '0x00ff', 'value.cents > 8': '{"padding"',
    })) {
      await search(where);
      await row(text).waitFor();
      await see('1 shown, 4 read');
    }
    await search('value.cents > 0 || value == null');
    await see('3 shown');
    await see('No fields were found in 1 of the records');
    await see('The search is complete');
    await fits('field-filter');
    await search('value.cents = 7');
    await see('invalid filter at column 13');
    await see('The search has failed');
    assert.equal(await page.getByText('No messages so far').count(), 0);
    await fits('field-filter-error');
    await click('Examples');
    await fits('field-filter-examples');
    const examples = await page.locator('dt').allTextContents();
    assert(examples.length > 0);
    for (const where of examples) await call('/console/api/topics/mixed/browse', {from: 'newest', where});
    await click('Close');
    await go('topics/orders/messages');
    await search('value.cents > 5000 && headers.source == "shop"');
    await see(/^[1-9][\d,]* offsets have not been searched yet/);
    await fits('field-filter-more');
    const before = await page.getByRole('status').textContent();
    await click('Load more');
    await eventually(async () =>
      assert(parseInt(await page.getByRole('status').textContent()) > parseInt(before)));
  },

  async consumers() {
    await go('topics/orders/consumers');
    await row(/^fulfilment.*6 of 6\d/).waitFor();
    await row(/^no-commits.*No commits––$/).waitFor();
    assert.equal(await row('receipts').count(), 0);
    assert.equal(await page.getByText('Other groups may read this topic').count(), 0);
    await fits('consumers');
    await row('fulfilment').getByRole('link').click();
    await see('Lag over time');
    await go('topics/payments/consumers');
    await row(/^receiptsshare/).waitFor();
    await go('topics/customers/consumers');
    await see('No group that you may see');

    const asAdmin = async (path, body) => assert((await fetch(`${secureBroker}/console/api/${path}`, {
      method: 'POST', body: JSON.stringify(body),
      headers: {'Content-Type': 'application/json', 'Authorization': `Basic ${encode('admin:secret')}`},
    })).ok, path);
    await asAdmin('users', {name: 'owner', password: 'one'});
    await asAdmin('topics', {name: 'owned', partitions: 1});
    await asAdmin('acls', [{principal: 'User:owner', host: '*', permission: 'ALLOW', operation: 'DESCRIBE',
      resource_type: 'TOPIC', pattern_type: 'LITERAL', name: 'owned'}]);
    await page.goto(`${secureBroker}/console/#/topics/owned/consumers`);
    await signIn('owner', 'one');
    await see('Other groups may read this topic');
    await fits('restricted-consumers');
    await click('Sign out');
  },

  async schemaDifferences() {
    const changed = () => Promise.all(['del', 'ins'].map(async tag =>
      (await page.locator(tag).allTextContents()).map(line => line.trim())));
    await go('schemas/orders-value');
    await choose('base', '1');
    await see('Version 1, schema ID');
    assert.deepEqual(await changed(),
      [[], ['{', '"name": "note",', '"type": "string",', `"default": "${markup}"`, '}']]);
    await fits('difference-avro');
    await click('5 unchanged lines');
    await see('"record"');
    await go('schemas/mixed-value');
    await page.locator('select[name=base]:disabled', {hasText: 'No other version'}).waitFor();
    await fits('difference-one-version');

    const register = (subject, schemaType, schema, references) =>
      call(`/subjects/${subject}/versions`, {schemaType, schema, references});
    for (const [version, field] of [[1, ''], [2, 'string currency = 2;']]) {
      await register('money', 'PROTOBUF', `syntax = "proto3"; message Money { int64 cents = 1; ${field} }`);
      await register('invoice', 'PROTOBUF',
        `syntax = "proto3"; import "money.proto"; message Invoice { Money total = 1; ${field} }`,
        [{name: 'money.proto', subject: 'money', version}]);
    }
    await go('schemas/invoice/2/1');
    await see('money.proto: money, version 2');
    assert.deepEqual(await changed(),
      [['money.proto: money, version 1'], ['string currency = 2;', 'money.proto: money, version 2']]);
    await page.evaluate(() => scrollTo(0, 1000));
    await fits('difference-protobuf');
    for (const maxLength of [10, 20]) {
      const description = 'x'.repeat(20 * maxLength);
      await register('name', 'JSON', JSON.stringify({type: 'string', description, maxLength}));
    }
    await go('schemas/name/2/1');
    await see('2 removed');
    await fits('difference-json');
    await go('schemas/name/2/9');
    await page.locator('[role=alert] .notice').waitFor();

    // For all short texts, the rows must have each line once, in order, and as many equal lines as possible.
    assert.equal(await page.evaluate(async () => {
      const {align} = await import('./diff.js');
      const texts = Array.from({length: 63}, (_, n) => [...(n + 1).toString(2).slice(1)]);
      const common = (a, b) => !a.length || !b.length ? 0 : a[0] === b[0] ? 1 + common(a.slice(1), b.slice(1)) :
        Math.max(common(a.slice(1), b), common(a, b.slice(1)));
      for (const [a, b] of texts.flatMap(a => texts.map(b => [a, b]))) {
        const {rows} = align(a, b), same = rows.filter(r => r.same);
        const covers = (lines, side) => String(rows.flatMap(r => r[side] ?? [])) === String([...lines.keys()]);
        if (!covers(a, 'left') || !covers(b, 'right') || same.length !== common(a, b) ||
          same.some(r => a[r.left] !== b[r.right])) return `wrong rows for ${a} and ${b}`;
      }
      return align(Array(3000).fill('a'), Array(3000).fill('b')).aligned;
    }), false);
  },

  async brokerConfigs() {
    await go('brokers');
    await page.getByRole('link', {name: 'Configuration'}).nth(1).click();
    await row(/^log\.retention\.ms864000000.*Overrides.*Dynamic, this broker/).waitFor();
    await fits('broker-configuration');
    await page.getByRole('link', {name: 'Compare all brokers'}).click();
    await see('Brokers / Configuration');
    await row('log.retention.ms').waitFor();
    for (const next = page.getByRole('button', {name: 'Next'}); await next.isEnabled(); await next.click()) {
      await fits('broker-configurations-page');
    }
    await choose('show', 'differing');
    await row(/^log\.retention\.ms.*1, 3$/).waitFor();
    await page.evaluate(() => scrollTo(0, 0));
    await fits('broker-configurations');
  },

  async access() {
    for (const name of ['checkout', markup]) await call('/console/api/users', {name, password: 'secret'});
    await go('users');
    await row('checkout').getByRole('link').click();
    await click('Add ACLs');
    await choose('pattern_type', 'PREFIXED');
    for (const operation of ['READ', 'WRITE', 'ALTER']) await page.getByLabel(operation, {exact: true}).check();
    await submit({name: 'orders'}, 'Add', 'add-acls');
    await act('ALTER', 'Delete');
    await submit({}, 'Delete');
    await row('ALTER').waitFor({state: 'detached'});
    await click('Add ACLs');
    await choose('resource_type', 'CLUSTER');
    await choose('permission', 'DENY');
    await page.getByLabel('ALL', {exact: true}).check();
    await submit({}, 'Add');
    await see('kafka-cluster');
    assert.equal((await call('/console/api/acls')).total, 3);
    await go('quotas');
    for (const user of ['', 'checkout']) {
      await click('Set quotas');
      await submit({user, producer_byte_rate: '50000000', request_percentage: '200'}, 'Apply', 'set-quotas');
      await closed();
    }
    await act('checkout', 'Edit');
    await submit({request_percentage: '', consumer_byte_rate: '8000000'}, 'Apply');
    await row(/checkout50 MB\/s8 MB\/s–/).waitFor();
  },

  async transactionsAndDeadLetters() {
    await go('transactions');
    await act('billing-2', 'Abort');
    await submit({}, 'Abort');
    await row('billing-2').waitFor({state: 'detached'});
    const letters = '/console/api/dead-letters/dlq.payments';
    await eventually(async () => assert.equal((await call(letters)).letters.length, 8));
    await go('dead-letters/dlq.payments');
    await click('Redrive');
    await submit({limit: '3'}, 'Preview');
    await see('Redrive 3 from dlq.payments?');
    await submit({}, 'Redrive', 'redrive');
    await closed();
    await eventually(async () => assert.equal(await page.locator('tbody tr').count(), 5));
    await row('receipts').getByRole('link').last().click();
    await see('"customer":');
  },

  async maintenance() {
    await go('healing');
    await click('Pause for maintenance');
    await submit({}, 'Pause');
    await visit('healing', 'Self-healing is paused');
    await click('End maintenance');
    await submit({}, 'End');
    await see(/^Active$/);
  },

  async reassign() {
    await go('reassignments');
    await click('Move replicas');
    const [{leader}] = (await call('/topics/archive/metadata')).partitions;
    await submit({topic: 'archive', replicas: String(leader % 3 + 1)}, 'Preview');
    await see('Deleted from');
    await submit({}, 'Move', 'move');
    await see(/^\d+\.\d%$/);
  },

  async mirrors() {
    await page.goto(`${mirrorBroker}/console/#/mirrors`);
    await page.getByRole('link', {name: 'east', exact: true}).click();
    await see('copying');
    await see(/topic orders already exists/);
    await save('mirror');
  },

  async pages() {
    for (const [route, text] of Object.entries({
      'brokers': 'Passing', 'topics': /[1-9][\d.]* MB remote/, 'topics/orders': 'In sync',
      'topics/orders/messages': 'customer-', 'topics/orders/hot': 'Key "acme" has about',
      'topics/customers': 'This topic is compacted', 'topics/audit-log': 'Remote size',
      'topics/audit-log/tiering': 'Remote size', 'topics/audit-log/transactions': 'billing-1', 'tiering': 'audit-log',
      'reassignments': 'archive', 'schemas': 'Avro', 'schemas/orders-value': '"note"', 'transactions': 'billing-1',
      'dead-letters': 'dlq.payments', 'dead-letters/dlq.payments': 'receipts', 'backups': 'There is a recent backup',
      'trash': 'orders-v1', 'users': markup, 'acls': 'kafka-cluster', 'quotas': 'Default user',
      'groups/fulfilment': 'Stable', 'clients': /\d kB\/s/, 'topics/orders/consumers': 'fulfilment',
      'schemas/invoice/2/1': 'currency', 'brokers/configuration': 'log.retention.ms',
    })) await visit(route, text);
    await visit('topics/orders', /^Bytes in[1-9]/);
    await visit('topics', /\d kB\/s/);
    await go('reassignments');
    await act('archive', 'Cancel');
    await submit({}, 'Cancel the move');
    await see('No partition is moving');
    await visit('overview', /^Records per second\d/);
    await page.locator('.legend', {hasText: /^In [1-9]/}).waitFor();
    const {busiest} = await call('/console/api/traffic?by=broker'), {samples} = await call('/console/api/traffic');
    const {time, in: total} = samples.at(-2), parts = Object.values(busiest).map(all => all.find(s => s.time === time));
    assert.equal(parts.length, 3);
    assert.equal(total, parts.reduce((sum, s) => sum + (s?.in ?? 0), 0));
    await page.setViewportSize(narrow);
    await click('Menu');
    await save('narrow-menu');
    await page.getByRole('link', {name: 'Quotas'}).click();
    await see('Default user');
    await page.setViewportSize(wide);
  },

  async manyPartitionsAndBrokerDown() {
    await eventually(async () => { // the creation can outlast a request
      await call('/console/api/topics', {name: 'wide', partitions: 10000, replicas: 1}).catch(console.log);
      const {partition} = (await call('/topics/wide/metadata')).partitions.findLast(p => p.leader === 1);
      await call('/topics/wide/messages', {messages: [{partition, value: encode('still readable')}]});
    });
    const {partitions} = await call('/topics/wide/metadata');
    const offline = partitions.filter(p => p.replicas[0] === 3).length.toLocaleString('en');
    process.kill(Number(thirdBrokerPID), 'SIGKILL');
    await page.emulateMedia({colorScheme: 'dark'});
    for (const [route, text] of Object.entries({
      'overview': 'highwater cluster drain', 'brokers': 'Fenced', 'topics': `${offline} offline`,
      'tiering': 'audit-log', 'clients': 'broker 3 are unknown', 'healing': 'broker-down', 'groups': 'fulfilment',
      'topics/wide/messages': 'still readable', 'brokers/configuration': 'broker 3 is fenced',
      'topics/orders/consumers': 'fulfilment', 'topics/wide': '1–50 of 10,000',
    })) {
      const began = Date.now();
      await go(route);
      await see(text);
      console.log(`${route}: ${Date.now() - began} ms`);
      await save(`degraded-${route.replaceAll('/', '-')}`);
    }
    await page.getByLabel('Filter').fill('offline');
    await click('Next');
    await see(`51–100 of ${offline}`);
  },
};

run(steps, opened => { page = opened; });
