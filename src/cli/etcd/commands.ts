import type { Command } from 'commander';
import { configOption } from '../support/options.ts';

/** Registers `import etcd`. */
export function addImportCommands(program: Command): void {
  program
    .command('import')
    .description('copy data from another system')
    .command('etcd')
    .description('copy the keys and leases of a running etcd at one revision, and verify the copy')
    .argument('<endpoint>', 'HOST:PORT or URL of one etcd member')
    .option('--prefix <prefix>', 'copy only the keys with this prefix, and their leases')
    .option('--replace', "first delete the cluster's keys under the prefix")
    .option('--etcd-ca <file>', "CA certificates that signed etcd's certificate")
    .option('--etcd-cert <file>', 'client certificate for etcd')
    .option('--etcd-key <file>', 'private key of the client certificate')
    .option('--etcd-user <name>', 'etcd user; the password is read from ETCDCTL_PASSWORD')
    .addOption(configOption())
    .action(async (endpoint: string, options) => {
      const { importEtcd } = await import('./import.ts');
      await importEtcd(endpoint, options);
    });
}
