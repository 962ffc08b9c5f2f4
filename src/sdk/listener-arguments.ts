import { isPlainObject } from '../common/copy-arguments.ts';

/**
 * Returns the options argument of a method such as `close`, or `{}` if the method was called as an
 * event listener: `process.on('SIGTERM', worker.close.bind(worker))`. Such a call has a signal
 * name, a class instance (an Event, an Error) or several arguments, and sets none of `optionNames`.
 * Any other value is returned for validation, so that `close(5000)` is an error.
 */
export function selectOptions(args: readonly unknown[], optionNames: readonly string[]): unknown {
  const [first = {}] = args;
  if (typeof first === 'boolean' || optionNames.some(name => name in Object(first))) return first;
  const isSignalName = typeof first === 'string' && /^SIG[A-Z0-9]+$/.test(first);
  return isSignalName || isEventObject(first) || args.length > 1 ? {} : first;
}

function isEventObject(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  // These are mistaken options, not events.
  if (Array.isArray(value) || value instanceof AbortSignal) return false;
  return !isPlainObject(value);
}
