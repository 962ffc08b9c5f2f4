/*
 * Keeps a sign-in for the reloads of one tab. Session storage alone cannot end it: a browser copies
 * that storage to a duplicated tab, and can bring back an old copy together with an earlier page.
 * It therefore holds the token under a one-time pad. The pad is in local storage, which all pages
 * share, so deleting it makes every copy useless.
 */

export type SignIn = { readonly id: string; readonly token: string };

const tokenKey = 'gossip-raft.token';
const padPrefix = 'gossip-raft.sign-in.';
/** A tab that closes without signing out leaves its pad. */
const padsMax = 100;

const applyPad = (codes: readonly number[], pad: readonly number[]): number[] =>
  codes.map((code, index) => code ^ (pad[index] ?? 0));

/** Creates a sign-in. If the browser blocks storage, it lasts until the page is left. */
export function saveSignIn(token: string): SignIn {
  const id = `${Date.now()}-${crypto.getRandomValues(new Uint32Array(1))}`;
  unlessBlocked(() => {
    const padKeys = Object.keys(localStorage).filter(key => key.startsWith(padPrefix));
    padKeys.sort((a, b) => a.localeCompare(b));
    for (const key of padKeys.slice(0, 1 - padsMax)) localStorage.removeItem(key);
    const codes = [...new TextEncoder().encode(token)];
    const pad = [...crypto.getRandomValues(new Uint8Array(codes.length))];
    localStorage.setItem(padPrefix + id, JSON.stringify(pad));
    sessionStorage.setItem(tokenKey, JSON.stringify({ id, codes: applyPad(codes, pad) }));
  });
  return { id, token };
}

/** Returns the tab's sign-in, unless it has ended. */
export function loadSignIn(): SignIn | undefined {
  const signIn = unlessBlocked(() => {
    const { id, codes } = JSON.parse(sessionStorage.getItem(tokenKey) ?? '{}');
    const pad = localStorage.getItem(padPrefix + id);
    if (pad === null) return undefined;
    return { id, token: String.fromCharCode(...applyPad(codes, JSON.parse(pad))) };
  });
  if (signIn === undefined) unlessBlocked(() => sessionStorage.removeItem(tokenKey));
  return signIn;
}

export function deleteSignIn({ id }: SignIn): void {
  unlessBlocked(() => {
    localStorage.removeItem(padPrefix + id);
    sessionStorage.removeItem(tokenKey);
  });
}

/** Whether another tab has deleted the sign-in with this change of storage. */
export const endsSignIn = ({ key, newValue }: StorageEvent, { id }: SignIn): boolean =>
  newValue === null && (key === null || key === padPrefix + id);

function unlessBlocked<Result>(use: () => Result): Result | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
