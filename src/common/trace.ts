/** The maximum size of a trace context as JSON. Changing it needs a new feature level. */
export const traceMaxBytes = 1024;

/** Whether a value is an object of headers that fits the limit. */
export const isTrace = (trace: unknown): boolean =>
  typeof trace === 'object' &&
  trace !== null &&
  !Array.isArray(trace) &&
  Object.values(trace).every(value => typeof value === 'string') &&
  Buffer.byteLength(JSON.stringify(trace)) <= traceMaxBytes;

/** Pages of entries contain a trace context as it was stored, so it must be as `JSON.stringify` writes it. */
export function isEntryTrace(json: string): boolean {
  try {
    const trace: unknown = JSON.parse(json);
    return isTrace(trace) && JSON.stringify(trace) === json;
  } catch {
    return false;
  }
}
