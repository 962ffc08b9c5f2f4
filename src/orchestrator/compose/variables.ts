import { BadDeployment } from './bad-deployment.ts';

/**
 * The last part takes what begins like a variable and is none. It is looked for once from each
 * dollar sign, and never behind the next brace: a text takes as long as it is, whoever has sent it.
 */
const pattern =
  /\$(?:(\$)|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?!\w)(?::?-([^{}]*)|[^\w{}][^{}]*)?\}|(\{))/g;

/**
 * The text as compose reads it: `$$` is a dollar sign, and `${NAME:-this}` is what it says for want
 * of a variable. There are none: the environment of a server is not that of who deploys.
 */
export const filledIn = (text: string, place: () => string): string =>
  text.includes('$')
    ? text.replaceAll(pattern, (whole, dollar, plain, braced, otherwise, open) => {
        const value: string | undefined = dollar ?? otherwise;
        if (value !== undefined) return value;
        if (open !== undefined) throw new BadDeployment('wrong', place() + unclear, unclearHint);
        const message = `${place()}the variable ${plain ?? braced} has no value here`;
        const hint = `Write its value instead of ${whole}; $$ stands for a dollar sign.`;
        throw new BadDeployment('wrong', `${message}; write it, or $$ for a dollar sign`, hint);
      })
    : text;

const unclear = `expected a variable as \${NAME:-this}, with no more braces; $$ is a dollar sign`;
const unclearHint = 'Write the value itself; $$ stands for a dollar sign.';
