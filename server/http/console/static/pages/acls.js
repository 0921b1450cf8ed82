import {path} from '../api.js';
import {listing} from '../listing.js';
import {badge, button, code, column, dialog, fill, h, input, label, notice, rowActions, select} from '../ui.js';

export const title = 'ACLs';
export const icon = 'M5 11h14v10H5zM8 11V7a4 4 0 018 0v4';

const resources = {TOPIC: 'Topic', GROUP: 'Group', TRANSACTIONAL_ID: 'Transactional ID', CLUSTER: 'Cluster'};
const operations = {
  TOPIC: ['READ', 'WRITE', 'DESCRIBE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  GROUP: ['READ', 'DESCRIBE', 'DELETE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'ALL'],
  CLUSTER: ['DESCRIBE', 'ALTER', 'CREATE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE', 'CLUSTER_ACTION',
    'ALL'],
};
const resourceOf = acl => resources[acl.resource_type] ?? acl.resource_type;
const prefixed = acl => acl.pattern_type === 'PREFIXED';

function add(view, principal, done) {
  const type = select('resource_type', resources), boxes = h('.row');
  const pattern = select('pattern_type', {LITERAL: 'Exactly this name', PREFIXED: 'Names with this prefix'});
  const names = h('.fields', input('Name (* for all)', 'name', {required: true}), label('Applies to', pattern));
  type.onchange = () => {
    names.hidden = names.querySelector('input').disabled = pattern.disabled = type.value === 'CLUSTER';
    fill(boxes, operations[type.value].map(value => h('label.check', h('input', {type: 'checkbox', value}), value)));
  };
  type.onchange();
  dialog('Add ACLs', [
    h('.fields', input('Principal', 'principal', {required: true, placeholder: 'User:alice', value: principal}),
      input('From address or CIDR range', 'host', {required: true, value: '*'})),
    h('.fields', label('Permission', select('permission', {ALLOW: 'Allow', DENY: 'Deny'})), label('Resource', type)),
    names, h('fieldset', h('legend', 'Operations'), boxes),
    h('p.muted', 'An ACL that denies overrides those that allow. It can lock you out too.'),
  ], {
    action: 'Add',
    submit(v) {
      const acl = {name: 'kafka-cluster', pattern_type: 'LITERAL', ...v};
      const body = [...boxes.querySelectorAll(':checked')].map(box => ({...acl, operation: box.value}));
      if (!body.length) throw new Error('Choose at least one operation.');
      return view.api('api/acls', {body}).then(done);
    },
  });
}

export function render(view, principal) {
  const notices = h('.stack'), create = button('Add ACLs', () => add(view, principal, list.refresh), 'primary');
  const remove = acl => dialog('Delete this ACL?', h('p', `${acl.permission} ${acl.operation} for `,
    code(acl.principal), ' from ', code(acl.host), ` on ${resourceOf(acl).toLowerCase()} `,
    prefixed(acl) && 'prefix ', code(acl.name)), {
    action: 'Delete', tone: 'bad', submit: () => view.api('api/acls', {method: 'DELETE', body: acl}).then(list.refresh),
  });
  const list = listing(view, 'Access control entries', [
    column('Principal', a => a.principal, String, 'narrow'),
    column('Permission', a => a.permission, text => text === 'DENY' ? badge('Deny', 'bad') : badge('Allow', 'good')),
    column('Operation', a => a.operation, text => code(text)),
    column('Resource', resourceOf),
    column('Name', a => a.name, (name, a) => [prefixed(a) && badge('Prefix'), code(name)], 'narrow'),
    column('Host', a => a.host, host => code(host)),
    rowActions(acl => view.onCluster('ALTER', button('Delete', () => remove(acl), 'link.bad'))),
  ], async filter => {
    const result = await view.api(path`api/acls?filter=${filter}`);
    fill(notices, !result.enforced && notice('warn', 'This cluster has no authorizer',
      'Every client may do everything. To use ACLs, set ', code('authorizer.class.name'), ' on the brokers.'));
    create.hidden = !result.enforced;
    return result;
  }, {sort: 0, filter: principal, empty: 'There are no ACLs.'});
  view.show({title, actions: view.onCluster('ALTER', create)}, notices, list);
}
