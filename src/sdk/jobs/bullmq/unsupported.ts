import type { EventEmitter } from 'node:events';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { type Advice, backendAdvice } from './advice.ts';

/** Throws for a part of BullMQ's API. */
export function rejectUsage(usage: string, hint: string): never {
  throw new InvalidArgumentError(`${usage} is not supported: ${hint}. ${backendAdvice}`);
}

const describeEach = (
  advice: Advice,
  describe: (name: string, hint: string) => PropertyDescriptor,
): PropertyDescriptorMap =>
  Object.fromEntries(
    Object.entries(advice).map(([name, hint]) => [
      name,
      { ...describe(name, hint), configurable: true },
    ]),
  );

/** Describes methods that throw when they are called. They are absent from the types. */
export const describeRejectedMethods = (owner: string, advice: Advice): PropertyDescriptorMap =>
  describeEach(advice, (name, hint) => ({
    value: () => rejectUsage(`${owner}.${name}`, hint),
    writable: true,
  }));

/**
 * Describes fields that throw when they are read, because a program would go on with undefined.
 * They are not enumerable, and a program may assign its own value.
 */
export const describeRejectedFields = (owner: string, advice: Advice): PropertyDescriptorMap =>
  describeEach(advice, (name, hint) => ({
    get: () => rejectUsage(`${owner}.${name}`, hint),
    set(this: object, value: unknown): void {
      const field = { value, writable: true, enumerable: true, configurable: true };
      Object.defineProperty(this, name, field);
    },
  }));

/** Refuses listeners that would never be called. */
export function rejectEvents(
  emitter: Pick<EventEmitter, 'on'>,
  owner: string,
  advice: Advice,
): void {
  emitter.on('newListener', (name: string | symbol) => {
    const hint = typeof name === 'string' && Object.hasOwn(advice, name) && advice[name];
    if (hint) rejectUsage(`the ${owner} event "${String(name)}"`, hint);
  });
}
