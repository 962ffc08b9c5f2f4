import { isPlainObject } from '../copy-arguments.ts';
import { InvalidArgumentError, rejectPromise } from './invalid-argument.ts';
import { warnOnce } from './warn-once.ts';

/** A call that ignores these options still has the right result. */
const harmlessOptions = ['signal', 'timeoutMs', 'requestTimeoutMs'];
/**
 * Their surplus object is an event or the details of a log line, rather than options. The same goes
 * for every method without parameters, which may be bound as a listener.
 */
const lenientCalls = ['Worker.close', 'Worker.pause', 'log', 'progress'];

/**
 * Throws an InvalidArgumentError if an object of options follows the `count` parameters of `call`,
 * or warns if the result is right without it. Other values pass, such as the index from `map`.
 */
export function checkSurplus(call: string, count: number, args: ArrayLike<unknown>): void {
  for (let index = count; index < args.length; index += 1) {
    const value = args[index];
    if (!isLenient(call, count)) rejectPromise(`${call}: argument ${index + 1}`, value);
    if (!isPlainObject(value) || isIteration(args)) continue;
    const names = Object.keys(value).filter(name => value[name] !== undefined);
    if (names.length > 0) reportOptions(call, count, names);
  }
}

const isLenient = (call: string, count: number): boolean =>
  count === 0 || lenientCalls.includes(call);

/** Libraries that map over an object pass a value, its key and that object. */
const isIteration = ({ 0: value, 1: key, 2: collection }: ArrayLike<unknown>): boolean =>
  typeof key === 'string' && value !== undefined && Object(collection)[key] === value;

function reportOptions(call: string, count: number, names: readonly string[]): void {
  const message =
    `${call} takes ${count} argument${count === 1 ? '' : 's'}, so a further ` +
    `{ ${names.join(', ')} } has no effect; remove it, or move its fields to an argument that takes them`;
  const isHarmless = isLenient(call, count)
    ? !names.includes('fence')
    : names.every(name => harmlessOptions.includes(name));
  if (!isHarmless) throw new InvalidArgumentError(message);
  warnOnce(call, message);
}

type Method = (...args: never[]) => unknown;

/** Adds `checkSurplus` to a function. It rejects with the error, or throws it if `isSync`. */
export function guardFunction<Run extends Method>(
  call: string,
  count: number,
  run: Run,
  isSync = false,
): Run {
  return function (this: unknown, ...args: never[]): unknown {
    if (args.length > count) {
      try {
        checkSurplus(call, count, [...args]);
      } catch (error) {
        if (isSync) throw error;
        return Promise.reject(error);
      }
    }
    return run.apply(this, args);
  } as Run;
}

type CountParameters<Member> = Member extends (...args: infer Args) => unknown
  ? Required<Args>['length']
  : 0;

/** The compiler requires the exact count for each method that has parameters. */
type ParameterCounts<Api> = {
  readonly [Name in keyof Api & string as CountParameters<Api[Name]> extends 0
    ? never
    : Name]: CountParameters<Api[Name]>;
};

/** The count for a method that checks all of its arguments itself. */
export const variadic = Number.POSITIVE_INFINITY;

/** Guards each own method of a public class. `syncNames` lists those that throw instead of rejecting. */
export function guardMethods<Api extends object>(
  prototype: Api,
  owner: string,
  counts: NoInfer<ParameterCounts<Api>>,
  syncNames: readonly NoInfer<keyof Api>[] = [],
): void {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name === 'constructor' || typeof value !== 'function') continue;
    const count = Number(Reflect.get(counts, name) ?? 0);
    const isSync = syncNames.includes(name as keyof Api);
    const guarded = guardFunction(`${owner}.${name}`, count, value as Method, isSync);
    Object.defineProperties(guarded, { name: { value: name }, length: { value: value.length } });
    Object.defineProperty(prototype, name, { value: guarded });
  }
}
