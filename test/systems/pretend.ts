/* Helpers of the preloads that make Node.js on Linux behave like another system. */

export type AnyFunction = (this: unknown, ...args: unknown[]) => unknown;

/** Replaces a method, and keeps its properties, such as its variant for `promisify`. */
export function wrap(
  owner: object,
  name: string,
  create: (original: AnyFunction) => AnyFunction,
): void {
  const original: AnyFunction = Reflect.get(owner, name);
  const { prototype: _, ...properties } = Object.getOwnPropertyDescriptors(original);
  Reflect.set(owner, name, Object.defineProperties(create(original), properties));
}

export const createSystemError = (code: string, detail: unknown): Error =>
  Object.assign(new Error(`${code}: ${String(detail)}`), { code });

/** Changes `process.platform`, except for Node.js and most packages, which need Linux binaries. */
export function pretendPlatform(platform: NodeJS.Platform): void {
  function get(): NodeJS.Platform {
    const { prepareStackTrace, stackTraceLimit } = Error;
    const trace: { stack?: NodeJS.CallSite[] } = {};
    Object.assign(Error, {
      prepareStackTrace: (_: Error, sites: unknown) => sites,
      stackTraceLimit: 1,
    });
    Error.captureStackTrace(trace, get);
    const caller = trace.stack?.[0]?.getFileName() ?? '';
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
    return /^node:|\/node_modules\/(?!gossip-raft\/|@prometheus-io\/)/.test(caller)
      ? 'linux'
      : platform;
  }
  Object.defineProperty(process, 'platform', { get, configurable: true });
}
