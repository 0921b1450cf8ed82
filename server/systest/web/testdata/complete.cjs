// Checks in Chromium that the console shows everything or says what it leaves out, and that an action does what it
// seems to. TestTools_ConsoleLeavesNothingOut starts the clusters.
const assert = require('node:assert/strict');
const crypto = require('node:crypto');
const fs = require('node:fs');
const {
  act, call, choose, click, closed, encode, eventually, fits, go, row, run, save, see, signIn, submit, type,
} = require('./browser.cjs');

const [secureBroker, httpsBroker, thirdBrokerPID] = process.argv.slice(5);
let page;

const range = (first, length, step = 1) => Array.from({length}, (_, i) => first + i * step);
const create = (name, partitions) => call('/console/api/topics', {name, partitions});
const write = (topic, messages) => call(`/topics/${topic}/messages`, {messages});
const stored = async (topic, partition) => (await call(`/topics/${topic}/messages?partition=${partition}`)).messages;
const absent = async text => assert.equal(await page.getByText(text).filter({visible: true}).count(), 0, String(text));
const buttons = () => page.locator('main header button:visible').allTextContents();
const began = Math.floor(Date.now() / 1000) * 1000 - 50_000_000;

async function asAdmin(path, body) {
  const response = await fetch(secureBroker + path, {
    method: body ? 'POST' : 'GET', body: JSON.stringify(body),
    headers: {'Content-Type': 'application/json', 'Authorization': `Basic ${encode('admin:secret')}`},
  });
  assert(response.ok, path);
  return response.json();
}

// listed returns the values on all pages of the list of messages, as numbers.
async function listed() {
  const all = [], [previous, next] = ['Previous', 'Next'].map(name => page.locator('.pager button', {hasText: name}));
  while (await previous.isEnabled()) await previous.click();
  for (;; await next.click()) {
    all.push(...(await page.locator('td.wide').allTextContents()).map(Number));
    if (!await next.isEnabled()) return all;
  }
}

async function search(topic, filter) {
  await go(`topics/${topic}/messages`);
  await type('filter', filter);
  await click('Search');
  await see('The search is complete');
}

async function configure(topic, name, value) {
  await go(`topics/${topic}/configuration`);
  await page.getByLabel('Filter').fill(name);
  await act(new RegExp(`^${name}`), 'Edit');
  await submit({value}, 'Apply');
}

// token returns an access token that the key of startSecure has signed.
function token(sub, seconds) {
  const der = Buffer.concat([Buffer.from('302e020100300506032b657004220420', 'hex'), Buffer.alloc(32)]);
  const exp = Math.ceil(Date.now() / 1000) + seconds;
  const signed = [{alg: 'EdDSA', kid: 'k'}, {sub, iss: 'issuer', aud: 'kafka', exp}]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const key = crypto.createPrivateKey({key: der, format: 'der', type: 'pkcs8'});
  return `${signed}.${crypto.sign(null, Buffer.from(signed), key).toString('base64url')}`;
}

run({
  async listsHaveNoHoles() {
    await create('orders', 6);
    for (const first of range(0, 5, 10_000)) {
      await write('orders', range(first, 10_000).map(i =>
        ({partition: i % 2 && 1 + i % 5, timestamp: began + 1000 * i, value: encode(String(i))})));
    }
    for (const [query, first, step] of [
      [`from=time&time=${began + 31_337_000}`, 31_337, 1], ['from=newest', 49_999, -1],
    ]) {
      await go(`topics/orders/messages?${query}`);
      await see('100 shown');
      await click('Load more');
      await see('200 shown');
      assert.deepEqual(await listed(), range(first, 200, step));
    }
  },

  async searchFindsWhatAReaderSees() {
    await create('names', 1);
    await write('names', [
      String.raw`{"name": "Zo\u00eb M\u00fcller"}`, String.raw`{"body": "{\"n\": \"M\\u00DCLLER\"}"}`, 'Mu\u0308ller',
      String.raw`{"url": "a\/b \ud83d\ude00"}`, [0, 255, 16, 128],
    ].map(value => ({value: encode(value)})));
    for (const [filter, found] of [['Müller', 3], ['a/b 😀', 1], ['0x00ff10', 1], ['Meier', 0]]) {
      await search('names', filter);
      await see(`${found} shown, 5 read`);
    }
    await see('No message matches');
    await absent('so far');
  },

  async searchSurvivesAReload() {
    await go('topics/orders/messages');
    await choose('from', 'time');
    await type('time', await page.evaluate(
      async ms => (await import('./format.js')).time(ms).slice(0, 16).replace(' ', 'T'), began + 40_000_000));
    await type('filter', '4999');
    await type('where', 'value != "a/b?c&d#e%"');
    await type('partition', '0');
    await click('Search');
    await see('The search is complete');
    const form = () => page.locator('form').evaluate(f => [...new FormData(f)]), before = await form();
    await page.reload();
    await see('The search is complete');
    assert.deepEqual(await form(), before);
    assert.deepEqual(await listed(), range(49_990, 5, 2));
  },

  async tailMissesNothing() {
    await create('live', 6);
    await go('topics/live/messages?from=tail');
    await see(/^Live$/);
    const values = (partition, n) => range(0, n).map(i => ({partition, value: encode(String(i))}));
    await write('live', [...values(0, 40), ...range(1, 5).flatMap(p => values(p, 1))]);
    await see('45 shown, 45 read');
    await click('Pause');
    await click('Add partitions');
    await submit({partitions: '6'}, 'Add');
    await see('can only get more');
    await submit({partitions: '8'}, 'Add');
    await closed();
    await eventually(() => write('live', values(7, 455)));
    await click('Resume');
    await see('500 shown, 500 read');
    await call('/console/api/topics/live', {}, 'DELETE');
    await see('Interrupted');
    await absent(/^Live$/);
    await create('live', 2);
    await eventually(() => write('live', values(0, 1600)));
    await see('2,000 shown, 2,100 read');
    await see(/^Live$/);
    await see('deleted and created again');
    await see('The first 100 messages are no longer listed');
    await fits('tail');
  },

  async openTransactionIsNamed() {
    await create('pending', 1);
    const {producer} = await call('/transactions/init', {transactional_id: 'open'});
    await call('/topics/pending/messages', {producer, messages: [{value: ''}]});
    await write('pending', [{value: ''}]);
    await go('topics/pending/messages');
    await see('2 offsets wait for an open transaction');
  },

  async recordIsShownWhole() {
    await create('large', 1);
    const header_list = range(0, 40).map(i => ({key: `h${i}`, value: encode(`${'v'.repeat(300)}end${i}`)}));
    await write('large', [{value: encode(JSON.stringify({padding: 'x'.repeat(9e5), last: 1})), header_list}]);
    await write('large', [{value: '', header_list: range(0, 1001).map(i => ({key: `h${i}`, value: null}))}]);
    await go('topics/large/messages');
    await page.locator('tbody button').nth(1).click();
    await see('40 headers');
    await see(`${'v'.repeat(300)}end39`);
    assert.match(await page.locator('dialog pre').textContent(), /^\{\n {2}"padding": "x{900000}",\n {2}"last": 1\n\}$/);
    await absent('Only a part');
    await fits('whole-record');
    await click('Close');
    await page.locator('tbody button').first().click();
    await see('Only a part of this record is shown');
    const [download] = await Promise.all([page.waitForEvent('download'), click('Download record')]);
    assert.equal(JSON.parse(fs.readFileSync(await download.path())).header_list.length, 1001);
    await click('Close');
  },

  async differentRecordsLookDifferent() {
    await create('alike', 1);
    const values = [[0, 255, 16, 128], '0x00ff1080', null, 'null', 'tombstone', '', 'empty', 'Binary0x00ff1080']
      .map(value => value === null ? null : encode(value));
    await write('alike', values.map(value => ({value, header_list: values.map(value => ({key: 'h', value}))})));
    const looks = cells => page.locator(cells).evaluateAll(all => new Set(all.map(td => td.innerHTML)).size);
    await go('topics/alike/messages');
    await see('8 shown');
    assert.equal(await looks('td.wide'), 8);
    await page.locator('tbody button').first().click();
    await see('8 headers');
    assert.equal(await looks('dialog td.prose'), 8);
    await save('alike');
    await click('Close');
  },

  async groupShowsUncommittedPartitions() {
    await call('/consumers/partly/offsets', {offsets: [{topic: 'orders', partition: 1, offset: 5000}]});
    await go('groups/partly');
    await see(/^Lag45,000$/);
    await see('45,000 records are in partitions without a committed offset');
    assert.equal(await page.getByText('No commit', {exact: true}).count(), 5);
    await fits('uncommitted');
    await go('groups');
    await row(/^partly.*45,000/).waitFor();
    await go('topics/orders/consumers');
    await row(/^partly.*1 of 645,000/).waitFor();
  },

  async editCountsWhatItDeletes() {
    await create('kept', 1);
    await write('kept', range(0, 1000).map(i => ({value: '', timestamp: Date.now() - (i < 400 ? 3e8 : 1e4)})));
    const value = async name => (await call('/console/api/topics/kept/configs')).find(c => c.name === name).value;
    for (const [name, text, amount] of [
      ['retention.ms', '7', '1,000'], ['retention.ms', '1d', '400'], ['retention.bytes', '0', '1,000'],
      ['cleanup.policy', 'compact', 'up to 1,000'],
    ]) {
      const before = await value(name);
      await configure('kept', name, text);
      await see(`This deletes ${amount} of 1,000 records`);
      await save('shorten');
      await click('Cancel');
      await closed();
      assert.equal(await value(name), before);
    }
    await configure('kept', 'retention.ms', '30d');
    await closed();
    await eventually(async () => assert.equal(await value('retention.ms'), '2592000000'));
    await configure('kept', 'retention.ms', ''); // The default is shorter.
    await see('This deletes 0 of 1,000 records');
    await submit({typed: 'kept'}, 'Shorten');
    await eventually(async () => assert.equal(await value('retention.ms'), '604800000'));
  },

  async publishesAnyRecordAndCannotBeCancelledLate() {
    await create('any', 3);
    await go('topics/any');
    await click('Publish message');
    await choose('key_format', 'hex');
    await choose('value_format', 'null');
    for (const [name, value, format] of [['b', 'é', 'text'], ['a', '', 'null'], ['b', 'AP8=', 'base64']]) {
      await click('Add header');
      await page.getByLabel('Header name').last().fill(name);
      await page.getByLabel('Header value').last().fill(value);
      await page.getByLabel('Header format').last().selectOption(format);
    }
    await submit({key: '00f', to_partition: '2'}, 'Publish');
    await see('not pairs of hexadecimal digits');
    await fits('publish');
    const slow = {};
    slow.promise = new Promise(resolve => { slow.resolve = resolve; });
    await page.route('**/topics/any/messages', route => slow.promise.then(() => route.continue()), {times: 1});
    await submit({key: '00 ff'}, 'Publish');
    await see('Waiting for the broker');
    assert(await page.getByRole('button', {name: 'Cancel'}).isDisabled());
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape');
    assert(await page.locator('dialog').isVisible());
    slow.resolve();
    await see('1 shown');
    const [{key_base64, value, header_list}] = await stored('any', 2);
    assert.deepEqual({key_base64, value, header_list}, {key_base64: 'AP8=', value: null, header_list: [
      {key: 'b', value: encode('é')}, {key: 'a', value: null}, {key: 'b', value: 'AP8='},
    ]});
    await click('Publish message');
    await page.keyboard.press('Escape');
    await closed();
  },

  async refusesNamesThatMatchNothing() {
    await page.goto(`${secureBroker}/console/#/acls`);
    await signIn('svc:x', 'secret');
    await see('has a colon cannot sign in');
    await signIn('admin', 'wrong');
    await see('credentials are invalid');
    assert.equal(await page.locator('[name=user]').inputValue(), 'admin');
    await signIn('admin', 'secret');
    await click('Add ACLs');
    await submit({principal: 'User:anna', name: 'secret'}, 'Add');
    await see('Choose at least one operation');
    await page.getByLabel('READ', {exact: true}).check();
    for (const [principal, name, reason] of [
      ['user:anna', 'secret', 'capital U'], ['User:anna', 'secret ', 'ends with a space'],
      ['User:anna', 'secret\u200b', 'invisible character'], ['User: anna', 'secret', 'the user " anna" begins'],
      ['User:anna', 'secret*', 'a prefix without *'], ['User:anna', 'a,b', 'an ACL for each topic'],
      ['User:anna', '“secret”', 'typographic quotes'],
    ]) {
      await submit({principal, name}, 'Add');
      await see(reason);
    }
    assert.equal((await asAdmin('/console/api/acls')).total, 0);
    await submit({name: 'secret'}, 'Add');
    await closed();
    await page.goto(`${secureBroker}/console/#/users`);
    await click('Add user');
    for (const [name, reason] of [['svc:x', 'could not sign in'], ['anna ', 'ends with a space']]) {
      await submit({name, password: 'one', again: 'one'}, 'Save');
      await see(reason);
    }
    await submit({name: 'anna'}, 'Save');
    await closed();
    await page.goto(`${secureBroker}/console/#/quotas`);
    await click('Set quotas');
    await submit({user: 'anna ', producer_byte_rate: '1'}, 'Apply');
    await see('ends with a space');
    await page.goto(`${secureBroker}/console/#/schemas`);
    await click('Register schema');
    await submit({subject: 'pay-value ', schema: '"string"'}, 'Register');
    await see('Add version');
    assert.deepEqual(await asAdmin('/subjects'), ['pay-value']);
    await click('Sign out');
  },

  async offersAReaderOnlyWhatWorks() {
    await asAdmin('/console/api/topics', {name: 'secret', partitions: 1});
    await page.goto(`${secureBroker}/console/`);
    await signIn('anna', 'one');
    await row('secret').waitFor();
    await absent('Permission denied');
    assert.deepEqual(await buttons(), []);
    assert.deepEqual(await page.locator('aside nav a').allTextContents(),
      ['Topics', 'Groups', 'Schemas', 'Transactions', 'Dead letters', 'Tiered storage', 'Deleted topics']);
    await row('secret').getByRole('link').click();
    await page.getByRole('link', {name: 'Messages'}).click();
    await see('There are no such messages');
    assert.deepEqual(await buttons(), []);
    await absent('Configuration');
    await save('reader');
    await asAdmin('/console/api/acls', [{principal: 'User:anna', host: '*', permission: 'ALLOW', operation: 'WRITE',
      resource_type: 'TOPIC', pattern_type: 'PREFIXED', name: 'sec'}]);
    await page.reload();
    await see('Publish message');
    assert.deepEqual(await buttons(), ['Publish message']);
    await click('Sign out');
    assert.equal(await page.title(), 'Sign in · Highwater');
  },

  async tokenExpires() {
    await page.goto(`${secureBroker}/console/#/topics`);
    await choose('method', 'token');
    await type('token', token('admin', -15)); // Brokers allow for 30 seconds between the clocks.
    await click('Sign in');
    await row('secret').waitFor();
    await see('invalid or have expired');
    await type('token', token('admin', 600));
    await click('Sign in');
    await row('secret').waitFor();
    await click('Sign out');
  },

  async https() {
    await page.goto(`${httpsBroker}/console/#/topics`);
    await signIn('admin', 'secret');
    await click('Create topic');
    await submit({name: 'encrypted'}, 'Create');
    await click('Publish message');
    await submit({value: 'over TLS'}, 'Publish');
    await row('over TLS').waitFor();
  },

  async topicsSayThatWritesFail() {
    await create('strict', 3);
    await call('/console/api/topics/strict/configs', {name: 'min.insync.replicas', value: '3'});
    const {partitions} = await call('/console/api/cluster');
    process.kill(Number(thirdBrokerPID), 'SIGKILL');
    await go('topics');
    await row(/^strict3 reject writes/).waitFor();
    await row(/^orders6 under-replicated/).waitFor();
    await go('topics/strict');
    await see('3 of 3 partitions reject writes');
    await go('overview');
    await see(/are under-replicated: [a-z]+-\d.* and \d+ more, and \d+ of internal topics/);
    const tile = await page.locator('.tile', {hasText: 'internal'}).textContent();
    assert.equal(tile.match(/\d+/g).reduce((sum, n) => sum + Number(n), 0), partitions);
    await save('rejecting');
  },
}, opened => { page = opened; });
