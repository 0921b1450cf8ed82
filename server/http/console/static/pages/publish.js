// The dialog that writes one record.
import {base64, path} from '../api.js';
import {button, dialog, h, input, label, select} from '../ui.js';

const formats = {text: 'Text', hex: 'Hexadecimal', base64: 'Base64'};

// encode returns a field in base64, or null. name is for errors.
function encode(name, format, text) {
  const digits = text.replace(/\s/g, '');
  if (format === 'null' && text) throw new Error(`${name} is to be null, but has text: remove one of them.`);
  if (format === 'null' || format === 'optional' && !text) return null;
  if (format === 'hex') {
    if (!/^(0x)?([0-9a-f]{2})*$/i.test(digits)) throw new Error(`${name} is not pairs of hexadecimal digits.`);
    return btoa(digits.replace(/^0x/i, '').replace(/../g, pair => String.fromCharCode(parseInt(pair, 16))));
  }
  try {
    return format === 'base64' ? btoa(atob(digits)) : base64(text);
  } catch {
    throw new Error(`${name} is not base64.`);
  }
}

function header() {
  const field = name => h('input', {'aria-label': name, placeholder: name, autocomplete: 'off'});
  const format = Object.assign(select(null, {...formats, null: 'Null'}), {ariaLabel: 'Header format'});
  const row = h('.header', field('Header name'), field('Header value'), format,
    button('Remove', () => row.remove(), 'link.bad'));
  return row;
}

export function publish(view, topic) {
  const headers = h('.stack');
  dialog(`Publish to ${topic}`, [
    h('.fields', input('Key', 'key'),
      label('Key format', select('key_format', {optional: 'Text, or no key if empty', ...formats}))),
    label('Value', h('textarea', {name: 'value', rows: 6})),
    h('.fields', label('Value format', select('value_format', {...formats, null: 'Null (a tombstone)'})),
      input('Partition', 'to_partition', {type: 'number', min: 0, placeholder: 'By the key'}),
      input('Local time (empty for now)', 'timestamp', {type: 'datetime-local', step: 0.001})),
    headers, h('', button('Add header', () => headers.append(header()))),
  ], {
    action: 'Publish',
    async submit(v) {
      const message = {
        key_base64: encode('The key', v.key_format, v.key), value: encode('The value', v.value_format, v.value),
        partition: v.to_partition ? Number(v.to_partition) : null,
        timestamp: v.timestamp ? new Date(v.timestamp).getTime() : null,
        header_list: [...headers.children].map(({children: [name, value, format]}) =>
          ({key: name.value, value: encode(`The header ${name.value}`, format.value, value.value)})),
      };
      if (message.header_list.some(({key}) => !key)) throw new Error('A header has no name: name it, or remove it.');
      const {offsets: [at]} = await view.api(path`../topics/${topic}/messages`, {body: {messages: [message]}});
      // An older record would not be among the newest.
      view.open(path`#/topics/${topic}/messages` + (v.timestamp ? `/${at.partition}/${at.offset}` : ''));
    },
  });
}
