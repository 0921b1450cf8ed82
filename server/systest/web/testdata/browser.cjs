// What the scripts that drive the console share. Their first arguments are Chromium, a directory for screenshots, and
// the URL of a broker.
const assert = require('node:assert/strict');
const {chromium} = require('playwright-core');

const [executablePath, out, broker] = process.argv.slice(2);
const timeout = 90_000; // 10,000 partitions take long on a busy machine
const wide = {width: 1280, height: 720};
let page;

const go = route => page.goto(`${broker}/console/#/${route}`);
const see = text => page.locator('body').getByText(text).filter({visible: true}).first().waitFor();
const click = name => page.getByRole('button', {name, exact: true}).last().click();
const type = (name, text) => page.locator(`[name=${name}]`).last().fill(text);
const choose = (name, value) => page.locator(`select[name=${name}]`).selectOption(value);
const save = name => page.screenshot({path: `${out}/${name}.png`});
const row = text => page.locator('tbody tr', {hasText: text}).first();
const act = (text, name) => row(text).getByRole('button', {name, exact: true}).click();
const closed = () => page.locator('dialog').waitFor({state: 'detached'});
const encode = data => Buffer.from(data).toString('base64');

async function call(path, body, method = 'POST') {
  const response = await fetch(broker + path,
    body && {method, headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body)});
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

// submit fills in the open dialog, saves a screenshot if it has a name, and clicks a button.
async function submit(fields, action, name) {
  for (const [field, text] of Object.entries(fields)) await type(field, text);
  if (name) await save(name);
  await page.locator('dialog').getByRole('button', {name: action, exact: true}).click();
}

// fits saves a screenshot, and fails if the page or one of its tables is wider than the window.
async function fits(name) {
  await save(name);
  assert.deepEqual(await page.locator('html, .scroll, .diff, dialog').evaluateAll(all =>
    all.filter(e => e.scrollWidth > e.clientWidth).map(e => e.className || e.tagName)), [], name);
}

async function signIn(user, password) {
  await type('user', user);
  await type('password', password);
  await click('Sign in');
}

// run calls onOpen with the page, and then each step.
async function run(steps, onOpen) {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu']}), problems = [];
  page = await browser.newPage({viewport: wide, ignoreHTTPSErrors: true});
  onOpen(page);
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
}

module.exports = {
  act, broker, call, choose, click, closed, encode, eventually, fits, go, row, run, save, see, signIn, submit, type,
  wide,
};
