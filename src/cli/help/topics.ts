import { type Command, Help } from 'commander';
import { examples } from './examples.ts';

/** The sections of the main help, with their commands in order. */
export const topics: Readonly<Record<string, readonly string[]>> = {
  'Run a cluster': ['dev', 'server', 'client', 'init', 'config'],
  'Check and operate': ['status', 'doctor', 'member', 'join', 'leader', 'snapshot', 'loganalyze'],
  'Keys and journal': [
    'kv',
    'lock',
    'lease',
    'put',
    'log',
    'trim',
    'retention',
    'stream',
    'consumer',
    'journal',
  ],
  Jobs: ['job', 'queue', 'schedule', 'worker'],
  Services: ['deploy', 'service', 'volume', 'node'],
  Security: ['security', 'tls', 'user', 'role', 'token', 'whoami', 'audit'],
  'Backup and migration': ['backup', 'restore', 'recover', 'export', 'import'],
  'Test and measure': ['bench', 'simulate', 'evaluate'],
  Help: ['completion', 'help'],
};

/** Commander sorts sections by registration, which follows the source tree instead. */
function groupByTopic<Item>(visibleItems: Item[]): Map<string, Item[]> {
  const getName = (item: Item): string => (item as Command).name();
  const listed = Object.values(topics).flat();
  const sections = Object.entries(topics).map(([topic, names]): [string, Item[]] => [
    `${topic}:`,
    names.flatMap(name => visibleItems.filter(item => getName(item) === name)),
  ]);
  const unlisted = visibleItems.filter(item => !listed.includes(getName(item)));
  return new Map([...sections, ['Other:', unlisted]]);
}

/** Groups the program's commands by topic and adds the examples. Call it after registering them. */
export function organizeHelp(program: Command): void {
  program.configureHelp({
    subcommandTerm: command => command.name(),
    groupItems: (all, visible, getGroup) =>
      all[0] === program.commands[0]
        ? groupByTopic(visible)
        : new Help().groupItems(all, visible, getGroup),
  });
  addExamples(program, '');
  program.addHelpText(
    'after',
    '\nCommands that use a cluster take --url URL (or GOSSIP_RAFT_URL) or --config FILE, and --json.' +
      '\nRun "gossip-raft COMMAND --help" for options and examples.',
  );
}

function addExamples(command: Command, path: string): void {
  const lines = examples[path]?.map(example => `\n  ${example}`);
  if (lines !== undefined) command.addHelpText('after', `\nExamples:${lines.join('')}`);
  for (const child of command.commands) addExamples(child, `${path} ${child.name()}`.trim());
}
