import { Argument, type Command } from 'commander';

/** Registers `completion`. */
export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .addArgument(new Argument('<shell>', 'shell to complete in').choices(['bash', 'zsh', 'fish']))
    .action(async (shell: 'bash' | 'zsh' | 'fish') => {
      const { listCompletions } = await import('./completions.ts');
      const { renderers } = await import('./completion-scripts.ts');
      process.stdout.write(renderers[shell](listCompletions(program)));
    });
}
