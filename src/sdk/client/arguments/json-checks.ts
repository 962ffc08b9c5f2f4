import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { type Check, reject } from './checks.ts';
import { hasHiddenState } from './hidden-state.ts';

/** Deeper data is almost certainly circular. The servers allow the same depth. */
const jsonDepthMax = 100;

/** Data that `JSON.stringify` does not corrupt. Undefined fields are left out, as usual. */
export const json: Check = (value, path) => checkJson(value, [path], false);

/** Like `json`, but accepts every value that defines its own JSON form, such as a URL or Buffer. */
export const convertibleJson: Check = (value, path) => checkJson(value, [path], true);

const isJsonScalar = (value: unknown): boolean =>
  typeof value === 'string' ||
  typeof value === 'boolean' ||
  value === null ||
  Number.isFinite(value);

function checkJson(value: unknown, path: (string | number)[], trustsToJson: boolean): void {
  if (isJsonScalar(value)) return;
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type === 'Date' && Number.isFinite(Number(value))) return;
  const hasToJson = typeof Object(value).toJSON === 'function';
  if (hasToJson && trustsToJson && type !== 'Date') return;
  if (typeof value !== 'object' || value === null) reject(path.join('.'), value, 'JSON data');
  if (type !== 'Object' && type !== 'Array') {
    throw new InvalidArgumentError(`${path.join('.')} has the type ${type}, expected JSON data`);
  }
  if (!hasToJson) checkMembers(value, path, trustsToJson);
}

function checkMembers(value: object, path: (string | number)[], trustsToJson: boolean): void {
  if (path.length > jsonDepthMax) {
    throw new InvalidArgumentError(
      `${path[0]} is circular or has more than ${jsonDepthMax} levels`,
    );
  }
  const isArray = Array.isArray(value);
  if (!isArray && hasHiddenState(value)) {
    const name = value.constructor?.name || 'a class';
    throw new InvalidArgumentError(
      `${path.join('.')} is an instance of ${name} with private or non-enumerable state, which JSON would drop; add a toJSON method, or pass plain data`,
    );
  }
  if (!isArray && Object.values(value).every(isJsonScalar)) return;
  for (const [name, member] of isArray ? value.entries() : Object.entries(value)) {
    path.push(name);
    if (isArray || member !== undefined) checkJson(member, path, trustsToJson);
    path.pop();
  }
}
