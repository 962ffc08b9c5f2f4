import type { Command } from 'commander';
import { collect, configOption } from '../support/options.ts';

/** Registers `import etcd` and `import bullmq`. */
export function addImportCommands(program: Command): void {
  const group = program.command('import').description('copy data from another system');
  group
    .command('etcd')
    .description('copy the keys and leases of a running etcd at one revision, and verify the copy')
    .argument('<endpoint>', 'HOST:PORT or URL of one etcd member')
    .option('--prefix <prefix>', 'copy only the keys with this prefix, and their leases')
    .option('--replace', "first delete the cluster's keys under the prefix")
    .option('--allow-renumbering', 'give the keys new revisions if they cannot keep their own')
    .option('--allow-writes', 'copy although etcd is written; later changes are only a warning')
    .option('--etcd-ca <file>', "CA certificates that signed etcd's certificate")
    .option('--etcd-cert <file>', 'client certificate for etcd')
    .option('--etcd-key <file>', 'private key of the client certificate')
    .option('--etcd-user <name>', 'etcd user; the password is read from ETCDCTL_PASSWORD')
    .addOption(configOption())
    .action(async (endpoint: string, options) => {
      const { importEtcd } = await import('./etcd.ts');
      await importEtcd(endpoint, options);
    });
  group
    .command('bullmq')
    .description("copy BullMQ's queues from Redis, with jobs in every state, and verify the copy")
    .argument('<redis-url>', 'redis:// or rediss:// URL; the password can be in REDISCLI_AUTH')
    .option('--prefix <prefix>', 'copy only the queues with this BullMQ prefix')
    .option('--queue <name>', 'copy only this queue; can be repeated', collect)
    .option('--replace', "first empty the cluster's queues of the same names")
    .option('--skip-finished', 'leave out the completed and failed jobs that no flow needs')
    .option('--truncate', 'shorten logs, failure reasons and stack traces that exceed the limits')
    .option('--allow-workers', 'copy although workers use Redis; differences are only a warning')
    .option('--redis-ca <file>', "CA certificates that signed Redis's certificate")
    .option('--redis-cert <file>', 'client certificate for Redis')
    .option('--redis-key <file>', 'private key of the client certificate')
    .addOption(configOption())
    .action(async (url: string, options) => {
      const { importBullmq } = await import('./bullmq.ts');
      await importBullmq(url, options);
    });
}
