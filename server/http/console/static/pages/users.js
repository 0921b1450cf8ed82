import {path} from '../api.js';
import {listing} from '../listing.js';
import {badge, button, column, confirmDeletion, dialog, h, input, link, numeric, rowActions} from '../ui.js';

export const title = 'Users';
export const icon = 'M12 3a4 4 0 100 8 4 4 0 000-8M4 21c0-9 16-9 16 0';

const reauthentication = 'Open connections stay authenticated until connections.max.reauth.ms has passed.';

export function render(view) {
  function setPassword(user) {
    const secret = {type: 'password', required: true, autocomplete: 'new-password'};
    dialog(user ? `Change the password of ${user}` : 'Add a user', [
      !user && input('Name', 'name', {required: true}), input('Password', 'password', secret),
      input('Password again', 'again', secret),
      h('p.muted', user ? reauthentication : 'If the user exists, this replaces its password.'),
    ], {
      action: 'Save',
      submit({name = user, password, again}) {
        if (password !== again) throw new Error('The passwords differ.');
        return view.api('api/users', {body: {name, password}}).then(list.refresh);
      },
    });
  }
  const remove = name => confirmDeletion(name,
    `This deletes the user’s credentials, but not its ACLs or quotas. ${reauthentication}`,
    () => view.api('api/users', {method: 'DELETE', body: {name}}).then(list.refresh));
  const list = listing(view, 'Users with a password', [
    column('User', u => u.name),
    column('Mechanisms', u => u.credentials.map(c => c.mechanism).join(),
      (_, u) => u.credentials.map(c => badge(c.mechanism))),
    numeric('Iterations', u => Math.min(...u.credentials.map(c => c.iterations))),
    rowActions(u => [
      link(path`#/acls/User:${u.name}`, 'ACLs'),
      view.onCluster('ALTER', [
        button('Change password', () => setPassword(u.name), 'link'),
        button('Delete', () => remove(u.name), 'link.bad'),
      ]),
    ]),
  ], filter => view.api(path`api/users?filter=${filter}`),
  {sort: 0, empty: 'There are no users. Clients with a certificate or a token do not need one.'});
  view.show({title, actions: view.onCluster('ALTER', button('Add user', () => setPassword(), 'primary'))}, list);
}
