/* Compose's variable syntax: `$NAME`, `${NAME}`, `${NAME:-default}` and its relatives, and `$$`. */

export type InterpolationContext = {
  lookUp(name: string): string | undefined;
  /** Called for a variable that has neither a value nor a default. It expands to nothing. */
  onUnset(name: string): void;
  onError(message: string): void;
};

/** Each level scans its text again, so the depth bounds the time for hostile input. */
const nestingDepthMax = 10;
/** Limit on one value. Variables that repeat each other can grow exponentially. */
const valueMaxLength = 2 * 1024 * 1024;
const referencePattern = /\$(?:(\$)|([A-Za-z_]\w*)|\{(?:([A-Za-z_]\w*)(\}|:?[-+?]))?)/g;
const syntaxMessage = `expected a variable such as \${NAME} or \${NAME:-default}; escape $ as $$`;

/** Replaces the variables in `text`. After an error, returns the text up to the error. */
export function interpolate(text: string, context: InterpolationContext, depth = 0): string {
  if (!text.includes('$')) return text;
  const pattern = new RegExp(referencePattern);
  let result = '';
  let offset = 0;
  for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
    const [, dollar, bareName, bracedName, operator = '}'] = match;
    const name = bareName ?? bracedName;
    const start = pattern.lastIndex;
    const end = operator === '}' ? start : findClosingBrace(text, start) + 1;
    result += text.slice(offset, match.index);
    if ((dollar ?? name) === undefined || end === 0 || depth > nestingDepthMax) {
      context.onError(syntaxMessage);
      return result;
    }
    const expandOperand = (): string => interpolate(text.slice(start, end - 1), context, depth + 1);
    result += name === undefined ? '$' : substitute(name, operator, expandOperand, context);
    if (result.length > valueMaxLength) {
      context.onError(`variables expand to more than ${valueMaxLength} characters`);
      return '';
    }
    offset = end;
    pattern.lastIndex = end;
  }
  return result + text.slice(offset);
}

/** Returns the offset of the brace that ends the operand at `start`, or -1. */
function findClosingBrace(text: string, start: number): number {
  let openCount = 1;
  let lastClosingOffset = -1;
  for (let offset = start; offset < text.length; offset += 1) {
    if (text[offset] === '{') openCount += 1;
    if (text[offset] !== '}') continue;
    openCount -= 1;
    lastClosingOffset = offset;
    if (openCount === 0) break;
  }
  return lastClosingOffset;
}

function substitute(
  name: string,
  operator: string,
  expandOperand: () => string,
  context: InterpolationContext,
): string {
  const value = context.lookUp(name);
  const isSet = value !== undefined && (value !== '' || !operator.startsWith(':'));
  if (operator.endsWith('+')) return isSet ? expandOperand() : '';
  if (isSet) return value;
  if (operator.endsWith('-')) return expandOperand();
  if (operator.endsWith('?')) {
    const reason = expandOperand().replaceAll('\n', ' ').slice(0, 200);
    context.onError(`the required variable ${name} has no value${reason && `: ${reason}`}`);
  } else context.onUnset(name);
  return '';
}
