import { Store } from './store.ts';

const { dataset } = document.documentElement;

/** The gateway's security mode when it served the page. */
export const securityMode = dataset['security'] ?? 'off';
/** Whether the gateway belongs to `gossip-raft dev`, and so can inject faults. */
export const hasFaults = dataset['faults'] === 'true';

/**
 * A hidden tab neither polls nor streams. A browser opens at most six HTTP/1.1 connections to a
 * host across all tabs, so background tabs would otherwise block the visible one.
 */
export const isVisible = new Store(!document.hidden);
document.addEventListener('visibilitychange', () => isVisible.set(!document.hidden));

/** The current time, updated every second. */
export const clockMs = new Store(Date.now());
setInterval(() => clockMs.set(Date.now()), 1000);

/** Creates a store whose value survives a reload, unless the browser blocks storage. */
export function createPersistentStore(name: string): Store<string | undefined> {
  const key = `gossip-raft.${name}`;
  try {
    const store = new Store(localStorage.getItem(key) ?? undefined);
    store.subscribe(() => {
      if (store.value === undefined) localStorage.removeItem(key);
      else localStorage.setItem(key, store.value);
    });
    return store;
  } catch {
    return new Store<string | undefined>(undefined);
  }
}
