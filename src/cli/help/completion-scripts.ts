// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are shell code
import { quoteForPosixShell as quote } from '../../common/shell-quote.ts';
import type { Completion, Flag, Word } from './completions.ts';

/*
 * Each script finds the current command by walking the words before the cursor. It then offers the
 * value of the previous flag, the flags, or the words that may directly follow the command.
 */

const quoteForFish = (text: string): string => `'${text.replaceAll(/['\\]/g, '\\$&')}'`;

const listPaths = (completions: readonly Completion[]): string[] =>
  completions.map(({ path }) => path).filter(path => path !== '');

/** Renders `case` branches for `"PATH FLAG"`, merging flags that have the same action. */
function renderValueCases(
  completions: readonly Completion[],
  renderAction: (value: Exclude<Flag['value'], 'none'>) => string,
): string[] {
  const patternsByAction = new Map<string, string[]>();
  for (const { path, flags } of completions) {
    for (const { names, value } of flags) {
      if (value === 'none') continue;
      const action = renderAction(value);
      const patterns = names.map(name => quote(`${path} ${name}`));
      patternsByAction.set(action, [...(patternsByAction.get(action) ?? []), ...patterns]);
    }
  }
  return [...patternsByAction].map(
    ([action, patterns]) => `    ${patterns.join('|')}) ${action};;`,
  );
}

function renderBash(completions: readonly Completion[]): string {
  const valueCases = renderValueCases(completions, value => {
    if (value === 'path') return 'return';
    return `offered=${quote(value === 'text' ? '' : value.join(' '))} paths=`;
  });
  const commandCases = completions.map(({ path, words, flags, takesPaths }) => {
    const wordList = quote(words.map(({ name }) => name).join(' '));
    const flagList = quote(flags.flatMap(({ names }) => names).join(' '));
    return `    ${quote(path)}) words=${wordList} flags=${flagList} paths=${takesPaths ? 1 : ''};;`;
  });
  return [
    '_gossip_raft() {',
    '  local cur=$2 prev=$3 cmd= next=1 i words flags paths offered',
    '  # Bash splits --flag=value into three words.',
    '  [[ $prev == = ]] && prev=${COMP_WORDS[COMP_CWORD-2]}',
    '  for ((i = 1; i < COMP_CWORD; i++)); do',
    '    case $cmd/${COMP_WORDS[i]} in',
    `      ${listPaths(completions).join('|')}) cmd=$cmd/\${COMP_WORDS[i]} next=$((i + 1));;`,
    '    esac',
    '  done',
    '  case $cmd in',
    ...commandCases,
    '  esac',
    '  if [[ $cur == -* ]]; then offered=$flags; elif ((next == COMP_CWORD)); then offered=$words; fi',
    '  case "$cmd $prev" in',
    ...valueCases,
    '  esac',
    '  [[ $paths ]] || compopt +o default 2>/dev/null',
    '  COMPREPLY=($(compgen -W "$offered" -- "$cur"))',
    '}',
    'complete -o default -F _gossip_raft gossip-raft',
    '',
  ].join('\n');
}

function renderZsh(completions: readonly Completion[]): string {
  const valueCases = renderValueCases(completions, value => {
    if (value === 'path') return '_files; return';
    return value === 'text' ? 'return 1' : `compadd -- ${value.map(quote).join(' ')}; return`;
  });
  const toArray = (words: readonly Word[]): string =>
    `(${words.map(({ name, description }) => quote(description ? `${name}:${description}` : name)).join(' ')})`;
  const commandCases = completions.map(({ path, words, flags, takesPaths }) => {
    const flagWords = flags.flatMap(flag => flag.names.map(name => ({ ...flag, name })));
    return `    ${quote(path)}) offered=${toArray(words)} flags=${toArray(flagWords)} paths=${Number(takesPaths)};;`;
  });
  return [
    '#compdef gossip-raft',
    '_gossip_raft() {',
    '  local prev=${words[CURRENT-1]} cmd= next=2 i paths',
    '  local -a offered flags',
    "  compset -P 1 '--*=' && prev=${IPREFIX%=}",
    '  for ((i = 2; i < CURRENT; i++)); do',
    '    case $cmd/${words[i]} in',
    `      ${listPaths(completions).join('|')}) cmd=$cmd/\${words[i]} next=$((i + 1));;`,
    '    esac',
    '  done',
    '  case "$cmd $prev" in',
    ...valueCases,
    '  esac',
    '  case $cmd in',
    ...commandCases,
    '  esac',
    '  if [[ $PREFIX == -* ]]; then _describe option flags',
    '  elif ((next == CURRENT && $#offered)); then _describe command offered',
    '  elif ((paths)); then _files',
    '  fi',
    '}',
    '# Works both as the file _gossip-raft in $fpath and when it is evaluated.',
    'if [[ $funcstack[1] == _gossip-raft ]]; then _gossip_raft "$@"; else compdef _gossip_raft gossip-raft; fi',
    '',
  ].join('\n');
}

function renderFishFlag({ names, description, value }: Flag): string {
  const spellings = names.map(name =>
    name.replace(/^--?/, dashes => (dashes === '-' ? '-s ' : '-l ')),
  );
  const valueOptions =
    typeof value === 'string'
      ? { none: [], path: ['-r -F'], text: ['-x'] }[value]
      : [`-x -a ${quoteForFish(value.join(' '))}`];
  return [...spellings, ...valueOptions, `-d ${quoteForFish(description)}`].join(' ');
}

function renderFish(completions: readonly Completion[]): string {
  const rules = completions.flatMap(({ path, words, flags, takesPaths }) => {
    const rule = (test: string): string => `complete -c gossip-raft -n '${test} "${path}"'`;
    return [
      ...words.map(
        ({ name, description }) =>
          `${rule('__gossip_raft_after')} -a ${name} -d ${quoteForFish(description)}`,
      ),
      ...flags.map(flag => `${rule('__gossip_raft_in')} ${renderFishFlag(flag)}`),
      ...(takesPaths ? [`${rule('__gossip_raft_in')} -F`] : []),
    ];
  });
  return [
    'function __gossip_raft_in',
    "    set -l cmd ''",
    '    for word in (commandline -opc)[2..-1]',
    `        contains -- "$cmd/$word" ${listPaths(completions).join(' ')}; and set cmd "$cmd/$word"`,
    '    end',
    '    test "$cmd" = "$argv[1]"',
    'end',
    'function __gossip_raft_after',
    '    set -l words (commandline -opc)',
    "    set words[1] ''",
    '    set -l cmd (string join / -- $words)',
    '    test "$cmd" = "$argv[1]"',
    'end',
    'complete -c gossip-raft -f',
    ...rules,
    '',
  ].join('\n');
}

export const renderers = { bash: renderBash, zsh: renderZsh, fish: renderFish };
