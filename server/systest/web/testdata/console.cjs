// Drives the console in Chromium and saves a screenshot of every page. TestTools_Console prepares the clusters.
const assert = require('node:assert/strict');
const {chromium} = require('playwright-core');

const [executablePath, out, broker, secureBroker, thirdBrokerPID, mirrorBroker] = process.argv.slice(2);
const markup = '<img src=x onerror=alert(1)>';
const timeout = 90_000; // 10,000 partitions take long on a busy machine
let page;

const go = route => page.goto(`${broker}/console/#/${route}`);
const see = text => page.locator('body').getByText(text).filter({visible: true}).first().waitFor();
const click = name => page.getByRole('button', {name, exact: true}).last().click();
const type = (name, text) => page.locator(`[name=${name}]`).last().fill(text);
const choose = (name, value) => page.locator(`select[name=${name}]`).selectOption(value);
const save = name => page.screenshot({path: `${out}/${name}.png`});
const encode = data => Buffer.from(data).toString('base64');

async function call(path, body) {
  const response = await fetch(broker + path,
    body && {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body)});
  assert(response.ok, await response.clone().text());
  return response.json();
}

// eventually repeats task until it succeeds.
async function eventually(task) {
  for (const deadline = Date.now() + timeout; ; await page.waitForTimeout(200)) {
    try {
      return await task();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

const steps = {
  async signIn() {
    await page.goto(`${secureBroker}/console`);
    for (const [password, result] of [['wrong', 'credentials are invalid'], ['secret', 'The cluster is healthy']]) {
      await type('user', 'admin');
      await type('password', password);
      await click('Sign in');
      await see(result);
    }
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
    await see(`${markup}: ${markup}`);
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
    await page.locator('dialog').waitFor({state: 'detached'});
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
    await see('2 h');
    await page.evaluate(() => scrollTo(0, 0));
    await save('configuration');
    await click('Delete topic');
    await click('Delete');
    await see('does not match');
    await call('/topics/scratch/metadata');
    await type('typed', 'scratch');
    await click('Delete');
    await see('All topics');
    assert.equal((await fetch(`${broker}/topics/scratch/metadata`)).status, 404);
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
      'brokers': 'Voter', 'topics': /\d [kM]B/, 'topics/orders': 'In sync', 'topics/orders/messages': 'customer-',
      'topics/orders/hot': 'Key "acme" has about', 'overview': /^Records per second\d/,
    })) {
      await go(route);
      await see(text);
      await save(route.replaceAll('/', '-'));
    }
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
      'groups': 'fulfilment', 'topics/wide/messages': 'still readable', 'topics/wide': '1–50 of 10,000',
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

(async () => {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu']}), problems = [];
  page = await browser.newPage({viewport: {width: 1200, height: 720}});
  page.setDefaultTimeout(timeout);
  page.on('pageerror', error => problems.push(error.stack));
  page.on('console', m => m.type() === 'error' && !m.text().includes('status of') && problems.push(m.text()));
  page.on('request', r => r.url().includes('//127.0.0.1:') || problems.push(`external request to ${r.url()}`));
  for (const [name, step] of Object.entries(steps)) {
    const began = Date.now();
    await step().catch(error => {
      problems.push(`${name}: ${error.stack}`);
      return save(`failed-${name}`);
    });
    console.log(`${name}: ${Date.now() - began} ms`);
  }
  await browser.close();
  console.log(problems.join('\n'));
  process.exitCode = problems.length ? 1 : 0;
})();
