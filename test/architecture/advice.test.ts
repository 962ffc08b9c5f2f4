import test from 'ava';
import { readSources } from './sources.ts';

/** A command, or an option after a verb, up to the end of its quotation or clause. */
const advicePattern =
  /(?:gossip-raft (?!invitation \$)[a-z]|\b(?:pass|with|using) --[a-z])[^"`;,]*/g;

/** Numbers, our own words, and names whose rules allow no character that a shell interprets. */
const safeExpressions = new Set(
  `id server change.id joiner.id firstServerName statefulSet.name deployment serial subject
  identity.kind command change step done firstKept target flag state`.split(/\s+/),
);
/** Commands in which `name` is a server, an identity or a consumer. */
const takesRestrictedName = /^gossip-raft (member|server|tls|consumer) /;

test('each name in the advice to run a command is quoted for the shell, unless its rules make it safe', t => {
  const unquoted = readSources('src').flatMap(({ path, text }) =>
    text.split('\n').flatMap(line =>
      [...line.matchAll(advicePattern)].flatMap(([advice]) =>
        [...advice.matchAll(/\$\{([\w.[\]]+)\}/g)]
          .map(([, expression = '']) => expression)
          .filter(expression => !safeExpressions.has(expression))
          .filter(expression => !(/^names?\b/.test(expression) && takesRestrictedName.test(advice)))
          .map(expression => `${path}: ${expression} in ${advice}`),
      ),
    ),
  );
  t.deepEqual(unquoted, []);
});
