import { type QueryParameters, withQuery } from '../../api/calls/route-request.ts';
import { currentSignIn, identity } from './session.ts';
import { Store, useStore } from './store.ts';

/** Returns the link to a page of the console. Users' names go in the query, never in the path. */
export const linkTo = (path: string, query?: QueryParameters): string =>
  `#${withQuery(path, query)}`;

export function navigate(path: string, query?: QueryParameters): void {
  location.hash = linkTo(path, query);
}

const hash = new Store(location.hash);

/**
 * The address and state of a history entry name keys and jobs. Marks the current entry with the
 * sign-in that uses it, and clears it if it belongs to another.
 */
function claimEntry(): void {
  const id = currentSignIn.value?.id;
  const owner: unknown = history.state?.signIn;
  if (owner === id) return;
  if (owner !== undefined) {
    history.replaceState(null, '', '#');
    hash.set(location.hash);
  }
  if (identity.value !== undefined) history.replaceState({ ...history.state, signIn: id }, '');
}
claimEntry();
currentSignIn.subscribe(claimEntry);
identity.subscribe(claimEntry);
addEventListener('popstate', claimEntry);

addEventListener('hashchange', () => {
  const [before, after] = [hash.value, location.hash].map(text =>
    text.replaceAll(/&(state|type)=[^&]*/g, ''),
  );
  hash.set(location.hash);
  // Choosing a job state or type changes only the list below the tabs.
  if (before === after) return;
  // Show the new view from its top, unless it opened beside the list in which the user clicked.
  requestAnimationFrame(() => {
    const selection = document.querySelector('.has-selection > :last-child');
    if (selection === null || getComputedStyle(selection).position !== 'sticky') scrollTo(0, 0);
  });
});

/** `path` is empty if the address names no page. */
export function useLocation(): {
  readonly path: string;
  readonly param: (name: string) => string | undefined;
} {
  const [, path = '', query] = /^#?([^?]*)\??(.*)$/.exec(useStore(hash)) ?? [];
  const params = new URLSearchParams(query);
  return { path: path === '/' ? '' : path, param: name => params.get(name) ?? undefined };
}
