// Requests to the broker. Credentials stay in this tab and are never a cookie, so no other page can send them.

export const credentials = {
  get: () => sessionStorage.getItem('authorization'),
  set: value => sessionStorage.setItem('authorization', value),
  clear: () => sessionStorage.removeItem('authorization'),
};

// path is a template tag that escapes its values.
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

export const base64 = text => btoa(Array.from(new TextEncoder().encode(text), b => String.fromCharCode(b)).join(''));

const deadline = 60_000; // twice that of the broker

// api returns the JSON response for a URL relative to /console/, or throws an Error with the status.
export async function api(url, {body, method = body ? 'POST' : 'GET', signal} = {}) {
  const headers = {'X-Requested-With': 'console', 'Content-Type': 'application/json'};
  if (credentials.get()) headers.Authorization = credentials.get();
  signal = AbortSignal.any([AbortSignal.timeout(deadline), signal].filter(Boolean));
  const response = await fetch(url, {method, headers, signal, body: JSON.stringify(body)}).catch(() => {
    throw Object.assign(new Error('This broker does not respond. Every other broker serves the same console.'),
      {unanswered: true});
  });
  const result = await response.json().catch(() => null);
  if (response.ok) return result;
  if (response.status === 401) dispatchEvent(new Event('unauthenticated'));
  throw Object.assign(new Error(result?.message ?? `HTTP status ${response.status}`), {status: response.status});
}
