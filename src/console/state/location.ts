import { type QueryParameters, withQuery } from '../../api/calls/route-request.ts';
import { Store, useStore } from './store.ts';

/** Returns the link to a page of the console. Users' names go in the query, never in the path. */
export const linkTo = (path: string, query?: QueryParameters): string =>
  `#${withQuery(path, query)}`;

export function navigate(path: string, query?: QueryParameters): void {
  location.hash = linkTo(path, query);
}

const hash = new Store(location.hash);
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
