import type { ComponentChildren } from 'preact';
import { useViewState } from '../state/view-state.ts';
import { Scroller } from './layout.tsx';
import { Empty } from './states.tsx';

export const pageSize = 50;
/** On a phone, each row of a wider table becomes a group of labelled values. */
const phoneColumnsMax = 3;

export type Column<Row> = {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** `number` and `actions` align to the right, and `text` wraps. */
  readonly kind?: 'number' | 'actions' | 'text';
};

export function Table<Row>(props: {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly getKey: (row: Row) => string | number;
  readonly isSelected?: (row: Row) => boolean;
  readonly empty?: ComponentChildren;
}) {
  const { label, columns, rows, getKey, isSelected, empty } = props;
  if (rows.length === 0) return <>{empty}</>;
  const getClass = ({ kind }: Column<Row>): string => `cell-${kind ?? 'plain'}`;
  return (
    <Scroller label={`${label} table`}>
      <table class={columns.length > phoneColumnsMax ? 'table wide' : 'table'} aria-label={label}>
        <thead>
          <tr>
            {columns.map(column => (
              <th key={column.title} scope="col" class={getClass(column)}>
                <span class={column.kind === 'actions' ? 'offscreen' : ''}>{column.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            <tr key={getKey(row)} aria-current={isSelected?.(row) || undefined}>
              {columns.map(column => (
                <td key={column.title} class={getClass(column)} data-label={column.title}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

export type Pages<Start> = {
  /** Where the current page starts. Undefined on the first page. */
  readonly start: Start | undefined;
  readonly number: number;
  forward(start: Start): void;
  back(): void;
};

/**
 * Remembers where each visited page starts, because the API pages only forwards. `list` identifies
 * the list and its filter.
 */
export function usePages<Start>(...list: readonly unknown[]): Pages<Start> {
  const [starts, setStarts] = useViewState<readonly Start[]>(JSON.stringify(list), []);
  return {
    start: starts.at(-1),
    number: starts.length + 1,
    forward: start => setStarts([...starts, start]),
    back: () => setStarts(starts.slice(0, -1)),
  };
}

/** A table that pages through rows that are all loaded. */
export function PagedTable<Row>(props: Parameters<typeof Table<Row>>[0]) {
  const pages = usePages<number>(props.label);
  const { rows } = props;
  const start = pages.start ?? 0;
  const end = start + pageSize;
  return (
    <>
      <Table
        {...props}
        rows={rows.slice(start, end)}
        empty={start === 0 ? props.empty : <Empty title="No rows on this page" />}
      />
      <Pager pages={pages} next={end < rows.length ? end : null} />
    </>
  );
}

export function Pager<Start>(props: {
  readonly pages: Pages<Start>;
  readonly next: Start | null | undefined;
}) {
  const { pages, next = null } = props;
  if (pages.number === 1 && next === null) return null;
  // A button with the attribute `disabled` would lose the focus while the next page loads.
  return (
    <div class="pager">
      <span class="muted">Page {pages.number}</span>
      <button type="button" aria-disabled={pages.number === 1} onClick={pages.back}>
        Previous
      </button>
      <button
        type="button"
        aria-disabled={next === null}
        onClick={() => next !== null && pages.forward(next)}
      >
        Next
      </button>
    </div>
  );
}
