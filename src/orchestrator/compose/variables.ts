import { BadDeployment } from './bad-deployment.ts';

/**
 * Matches variable references; the last alternative catches malformed ones. No match scans past the
 * next brace, so matching takes linear time even on hostile input.
 */
const variablePattern =
  /\$(?:(\$)|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?!\w)(?::?-([^{}]*)|[^\w{}][^{}]*)?\}|(\{))/g;

/**
 * Applies Compose interpolation with an empty environment: `$$` becomes a dollar sign and
 * `${NAME:-default}` becomes its default. Any other variable is an error, because the server's
 * environment is not the user's.
 */
export const interpolate = (text: string, locate: () => string): string =>
  text.includes('$')
    ? text.replaceAll(
        variablePattern,
        (match, escapedDollar, bareName, bracedName, fallback, unclosedBrace) => {
          const value: string | undefined = escapedDollar ?? fallback;
          if (value !== undefined) return value;
          if (unclosedBrace !== undefined)
            throw new BadDeployment('wrong', locate() + syntaxMessage, syntaxHint);
          const message = `${locate()}the variable ${bareName ?? bracedName} has no value`;
          const hint = `Replace ${match} with its value. Use $$ for a literal dollar sign.`;
          throw new BadDeployment('wrong', `${message}; inline the value, or escape $ as $$`, hint);
        },
      )
    : text;

const syntaxMessage = `expected a variable such as \${NAME:-default}, without nesting; escape $ as $$`;
const syntaxHint = 'Replace the variable with its value. Use $$ for a literal dollar sign.';
