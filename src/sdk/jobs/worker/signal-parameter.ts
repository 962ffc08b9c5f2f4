type Callable = (...args: never[]) => unknown;

/** A comment, a string literal, or any other single character. */
const tokenPattern = /\/\*.*?\*\/|\/\/[^\n]*|(["'`])(?:\\.|(?!\1).)*\1|./gs;
/** The source of an arrow function whose only parameter has no parentheses. */
const bareParameterPattern = /^(?:async\s+)?[\w$]+\s*=>/;

/**
 * Whether a handler gets the abort signal as its third argument, as a BullMQ processor does. It
 * does unless the signal would replace the default value of an unrelated parameter, as in
 * `(job, context, factor = 2)`.
 */
export function takesSignalArgument(handler: Callable): boolean {
  if (handler.length > 2) return true;
  // `length` cannot tell a default value from a rest parameter, which a wrapper uses to forward
  // the signal. A bound function has no source, so only its length is known.
  const source = Function.prototype.toString.call(handler);
  if (/\[native code\]\s*\}$/.test(source)) return handler.length < 2;
  const third = listParameters(source)[2] ?? '';
  return !third.includes('=') || /signal|abort/i.test(third);
}

/** Whether a handler may read a third argument. If its source does not rule that out, it may. */
export function mayReadThirdArgument(handler: Callable): boolean {
  const source = Function.prototype.toString.call(handler);
  if (/\barguments\b|\[native code\]/.test(source)) return true;
  const parameters = listParameters(source);
  return parameters.length > 2 || parameters.some(parameter => parameter.trim().startsWith('...'));
}

/** Returns the text of each parameter in a function's source, without comments and strings. */
function listParameters(source: string): string[] {
  if (bareParameterPattern.test(source)) return [];
  const parameters: string[] = [];
  let current = '';
  let depth = 0;
  for (const [token] of source.slice(source.indexOf('(') + 1).matchAll(tokenPattern)) {
    if (token.length > 1) continue;
    if ('([{'.includes(token)) depth += 1;
    if (')]}'.includes(token)) depth -= 1;
    if (depth < 0) break;
    if (depth === 0 && token === ',') {
      parameters.push(current);
      current = '';
    } else current += token;
  }
  return [...parameters, current];
}
