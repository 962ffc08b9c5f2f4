import { isPlainObject } from '../../../common/copy-arguments.ts';

/** Whether `value` is an instance with state that `JSON.stringify` does not see. */
export function hasHiddenState(value: object): boolean {
  if (isPlainObject(value)) return false;
  const fieldCount = Object.keys(value).length;
  if (Reflect.ownKeys(value).length > fieldCount) return true;
  // Beside public fields, a getter is usually derived from them. Alone, it reads from elsewhere.
  return listPrototypes(value).some(
    prototype => hasPrivateFields(prototype) || (fieldCount === 0 && hasProperties(prototype)),
  );
}

/** Lists the prototype chain, without the `Object.prototype` at its end. */
function listPrototypes(value: object): object[] {
  if (isPlainObject(value)) return [];
  const prototype: object = Object.getPrototypeOf(value);
  return [prototype, ...listPrototypes(prototype)];
}

const hasProperties = (prototype: object): boolean =>
  Object.values(Object.getOwnPropertyDescriptors(prototype)).some(
    ({ value }) => typeof value !== 'function',
  );

const privateAccess = /\bthis\.#([\p{ID_Continue}$]+)/gu;
/** The declaration of a static member, a method or an accessor. */
const statelessDeclaration =
  /\bstatic\s+#([\p{ID_Continue}$]+)|(?<!\.)#([\p{ID_Continue}$]+)\s*\(/gu;
const privateFieldsByPrototype = new WeakMap<object, boolean>();

/** JavaScript has no reflection for private fields, so only the source of the class shows them. */
function hasPrivateFields(prototype: object): boolean {
  const known = privateFieldsByPrototype.get(prototype);
  if (known !== undefined) return known;
  const { constructor: type } = prototype;
  const source = typeof type === 'function' ? Function.prototype.toString.call(type) : '';
  const stateless = Array.from(source.matchAll(statelessDeclaration), ([, a, b]) => a ?? b);
  const found = [...source.matchAll(privateAccess)].some(([, name]) => !stateless.includes(name));
  privateFieldsByPrototype.set(prototype, found);
  return found;
}
