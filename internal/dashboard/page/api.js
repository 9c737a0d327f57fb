const timeout = 6000;

// get returns the reply of an admin route. The address is relative, so the page works under a proxy's prefix.
export async function get(route, query = {}) {
  const url = new URL(`api/v1/${route}?${new URLSearchParams(query)}`, location.origin + location.pathname);
  const response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(timeout) }).catch(() => {
    throw new Error(`${location.host} does not reply`);
  });
  if (response.ok) return response.json();
  const { error } = await response.json().catch(() => ({}));
  throw new Error(error ?? `${location.host} replied with status ${response.status}`);
}
