import { useEffect, useRef, useState } from 'preact/hooks';
import type { RouteRequest } from '../../api/calls/route-request.ts';
import { isVisible } from '../state/environment.ts';
import { Store, useStore } from '../state/store.ts';
import { type ApiError, get, toApiError } from './http.ts';

/**
 * After a failed refresh, `data` keeps the last response, unless the item is gone or forbidden. Both
 * are undefined while loading.
 */
export type Resource<Data> = { readonly data?: Data | undefined; readonly error?: ApiError };

type Options<Body, Data> = {
  /** The pause between requests. Defaults to 2 s. With `Infinity`, only failures are repeated. */
  readonly intervalMs?: number;
  /** Reloads the resource at once when it changes. */
  readonly version?: string;
  /** Replaces the GET request. It must depend only on that request. */
  readonly load?: (request: RouteRequest<Body>) => Promise<Data>;
};

const defaultIntervalMs = 2000;
const refreshCount = new Store(0);

/** Reloads all visible resources at once, to show the effect of a change. */
export const refreshResources = (): void => refreshCount.set(refreshCount.value + 1);

export const isNotFound = (error: ApiError | undefined): boolean =>
  error?.code.endsWith('NotFound') ?? false;

/** Polls a route, one request at a time. Loads nothing while `request` is undefined. */
export function useResource<Body, Data = Body>(
  request: RouteRequest<Body> | undefined,
  {
    intervalMs = defaultIntervalMs,
    version,
    load = get as NonNullable<Options<Body, Data>['load']>,
  }: Options<Body, Data> = {},
): Resource<Data> {
  const path = request?.path;
  const [state, setState] = useState<Resource<Data> & { readonly path?: string | undefined }>({});
  const isActive = useStore(isVisible);
  const refreshes = useStore(refreshCount);
  const isPolled = Number.isFinite(intervalMs);
  const trigger = isPolled ? refreshes : 0;
  const loadRef = useRef(load);
  loadRef.current = load;
  useEffect(() => {
    if (request === undefined || !isActive) return;
    let timer: number | undefined;
    let isCancelled = false;
    const finish = (result: Resource<Data>): void => {
      if (isCancelled) return;
      const isGone = isNotFound(result.error) || result.error?.code === 'permissionDenied';
      setState(last => ({
        path,
        data: last.path === path && !isGone ? last.data : undefined,
        ...result,
      }));
      if (isPolled) timer = window.setTimeout(poll, intervalMs);
      else if (result.error !== undefined) timer = window.setTimeout(poll, defaultIntervalMs);
    };
    const poll = (): void => {
      loadRef.current(request).then(
        data => finish({ data }),
        error => finish({ error: toApiError(error) }),
      );
    };
    poll();
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [path, intervalMs, isPolled, isActive, trigger, version]);
  return state.path === path ? state : {};
}
