// Formatters. Each shows an unknown value as a dash.

const known = format => value => value == null || Number.isNaN(value) ? '–' : format(value);
const short = n => String(Number(n.toPrecision(3)));
const scaled = (units, zero) => known(n => {
  const [size, name] = units.findLast(([size]) => n >= size) ?? units[0];
  return n === 0 ? zero : `${short(n / size)} ${name}`;
});
const integer = new Intl.NumberFormat('en', {maximumFractionDigits: 0});

export const count = known(integer.format);
export const compact = known(new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3}).format);
export const decimal = known(new Intl.NumberFormat('en', {maximumSignificantDigits: 6}).format);
export const percent = known(n => `${(100 * n).toFixed(1)}%`);
export const bytes = scaled(['B', 'kB', 'MB', 'GB', 'TB', 'PB'].map((name, i) => [1000 ** i, name]), '0 B');
export const byteRate = known(n => `${bytes(n)}/s`);
export const seconds = scaled([[1e-3, 'ms'], [1, 's'], [60, 'min'], [3600, 'h'], [86400, 'd']], '0 s');
export const clock = ms => new Date(ms).toTimeString().slice(0, 8);

// time formats Unix milliseconds in the local time zone. A record can have a timestamp that is no date.
export function time(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  return ms < 0 || isNaN(local) ? String(ms) : local.toISOString().replace('T', ' ').slice(0, -1);
}

export const minute = ms => time(ms).slice(0, -7);

const units = {
  ms: {ms: 1, s: 1e3, min: 6e4, h: 36e5, d: 864e5, w: 6048e5},
  bytes: {b: 1, kb: 1e3, mb: 1e6, gb: 1e9, tb: 1e12, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40},
};

// withoutUnit converts a value such as 7d or 10 GB to the unit in the name of its config, and returns others unchanged.
export function withoutUnit(name, text) {
  const [, number, unit] = text.trim().toLowerCase().match(/^(\d+(?:\.\d+)?) ?([a-z]+)$/) ?? [];
  const n = Math.round(number * units[name.split('.').at(-1)]?.[unit]);
  return Number.isSafeInteger(n) ? String(n) : text;
}

// indentedProtobuf lays out a schema that was registered as one line, and returns any other unchanged.
export function indentedProtobuf(text) {
  if (text.trim().includes('\n')) return text;
  let depth = 0;
  const statement = /(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\/\*.*?\*\/|\/\/.*|[^;{}])+[;{]?|[;{]|\};?/g;
  return (text.match(statement) ?? []).map(s => s.trim()).filter(Boolean).map(s => {
    if (s.startsWith('}')) depth--;
    const line = '  '.repeat(Math.max(0, Math.min(depth, 20))) + s;
    if (s.endsWith('{')) depth++;
    return line;
  }).join('\n');
}

// indented lays out JSON without changing its tokens: JSON.stringify would round large numbers.
export function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const line = () => '\n' + '  '.repeat(Math.min(depth, 20));
  return text.replace(/"(?:\\.|[^"\\])*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
    switch (token) {
      case '{': case '[': depth++; return token + line();
      case '}': case ']': depth--; return line() + token;
      case ',': return token + line();
      case ':': return ': ';
      default: return token.trim();
    }
  });
}
