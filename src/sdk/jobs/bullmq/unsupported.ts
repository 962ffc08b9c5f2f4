import type { EventEmitter } from 'node:events';
import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';

type Advice = Readonly<Record<string, string>>;

/** Adds methods that throw an error naming their replacement. They are absent from the types. */
export function rejectMembers(prototype: object, owner: string, advice: Advice): void {
  for (const [name, hint] of Object.entries(advice)) {
    const value = (): never => {
      throw new InvalidArgumentError(`${owner}.${name} is not supported: ${hint}`);
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}

/** Warns about listeners that would never be called. Throwing would break a working program. */
export function warnAboutEvents(
  emitter: Pick<EventEmitter, 'on'>,
  owner: string,
  advice: Advice,
): void {
  emitter.on('newListener', (name: string | symbol) => {
    if (typeof name !== 'string' || !Object.hasOwn(advice, name)) return;
    process.emitWarning(`${owner} never emits "${name}": ${advice[name]}`);
  });
}
