import test from 'ava';
import { type Command, Help } from 'commander';
import { examples } from '../../src/cli/help/examples.ts';
import { topics } from '../../src/cli/help/topics.ts';
import { createProgram } from '../../src/cli/program.ts';
import { testOnPosix } from '../fixtures/prerequisites.ts';

function renderHelp(command: Command): string {
  let text = '';
  const writeOut = (part: string): void => {
    text += part;
  };
  command.configureOutput({ writeOut }).outputHelp();
  return text;
}

test('the main help lists every command under its topic', t => {
  const program = createProgram();
  const sections = renderHelp(program).split('\n\n');
  for (const command of new Help().visibleCommands(program)) {
    const name = command.name();
    const topic = Object.keys(topics).find(title => topics[title]?.includes(name));
    const section = sections.find(text => text.startsWith(`${topic}:`));
    t.true(section?.includes(`\n  ${name} `), `${name} belongs in src/cli/help/topics.ts`);
  }
});

test('the help of every command has examples', t => {
  for (const command of new Help().visibleCommands(createProgram())) {
    if (command.name() !== 'help')
      t.regex(renderHelp(command), /\nExamples:\n {2}\S/, command.name());
  }
});

testOnPosix('the command worker')('every example is accepted by the argument parser', async t => {
  const disarm = (command: Command): void => {
    command.exitOverride();
    for (const child of command.commands) disarm(child);
    if (command.commands.length === 0) command.action(() => undefined);
  };
  for (const example of Object.values(examples).flat()) {
    const commandLine = /gossip-raft ([^<>)]*)/.exec(example)?.[1] ?? '';
    const args = (commandLine.match(/'[^']*'|"[^"]*"|\S+/g) ?? []).map(word =>
      word.replace(/^['"]|['"]$/g, ''),
    );
    const program = createProgram();
    disarm(program);
    await t.notThrowsAsync(program.parseAsync(args, { from: 'user' }), example);
  }
});
