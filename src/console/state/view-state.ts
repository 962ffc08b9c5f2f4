import { useLayoutEffect, useReducer, useRef } from 'preact/hooks';
import { useLocation } from './location.ts';

/**
 * Like `useState`, but keeps the value in the browser's history entry, so that Back and a reload
 * restore it. The value follows the user to a new entry while the component stays on the page.
 */
export function useViewState<Value>(
  id: string,
  initial: Value,
): readonly [Value, (value: Value) => void] {
  useLocation();
  const [, render] = useReducer((count: number, _: undefined) => count + 1, 0);
  const last = useRef({ id, value: initial });
  const value: Value =
    history.state?.[id] ?? (last.current.id === id ? last.current.value : initial);
  last.current = { id, value };
  const store = (next: Value): void => history.replaceState({ ...history.state, [id]: next }, '');
  useLayoutEffect(() => {
    if (history.state?.[id] === undefined) store(value);
  });
  const set = (next: Value): void => {
    store(next);
    render(undefined);
  };
  return [value, set];
}
