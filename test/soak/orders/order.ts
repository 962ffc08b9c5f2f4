/** How an order is meant to end. `fatal` orders have a `ship` step that kills its worker. */
export type OrderKind = 'shipped' | 'unapproved' | 'unshippable' | 'fatal';

export type Order = { readonly kind: OrderKind; readonly quantity: number };

export type OrderResult = {
  /** `shipped`, `not approved`, or the name of the error that `ship` threw. */
  readonly outcome: string;
  /** The result of the `charge` step. */
  readonly receipt: string;
  readonly approval: string | null;
  readonly handlerVersion: number;
};

export const queueName = 'orders';
export const fatalShipAttempts = 2;
/** There are two counters, so that a repeated reservation cannot hide a repeated release. */
export const counterKeys = { reserve: 'stock/reserved', unreserve: 'stock/released' } as const;

function chooseKind(index: number): OrderKind {
  if (index % 100 === 12) return 'fatal';
  if (index % 20 === 5) return 'unshippable';
  return index % 10 === 3 ? 'unapproved' : 'shipped';
}

/** Returns the orders by job ID. Their quantities differ, so that a wrong sum names its order. */
export const createOrders = (count: number): ReadonlyMap<string, Order> =>
  new Map(
    Array.from({ length: count }, (_, index) => [
      `order-${index}`,
      { kind: chooseKind(index), quantity: index + 1 },
    ]),
  );
