import { findAddressError } from '../../common/addresses.ts';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { EtcdImport } from '../../etcd/import/import-etcd.ts';
import { EtcdSource, type SourceOptions } from '../../etcd/import/source.ts';
import type { ClientOptions } from '../support/access.ts';
import { printNotice, printResult } from '../support/print.ts';
import { withClient } from '../support/with-client.ts';
import { incompleteCopy, nothingChanged, runImport } from './run-import.ts';
import { readTlsFiles } from './tls-files.ts';

type Options = ClientOptions & {
  readonly prefix?: string;
  readonly replace?: boolean;
  readonly allowRenumbering?: boolean;
  readonly allowWrites?: boolean;
  readonly etcdCa?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly etcdUser?: string;
};

const adviceByChanges = {
  nothing: nothingChanged,
  leases: 'No key was changed',
  keys: incompleteCopy,
} as const;

/** `gossip-raft import etcd ENDPOINT` */
export async function importEtcd(endpoint: string, options: Options): Promise<void> {
  // An unset shell variable must not widen --replace to every key.
  if (options.prefix === '') throw new StartupError('--prefix is empty; omit it to copy all keys');
  const source = new EtcdSource(readSourceOptions(endpoint, options));
  const prefix = encodeUtf8(options.prefix ?? '');
  let hasUser = false;
  const result = await withClient(options, client => {
    hasUser = client.hasUser;
    return runImport('keys', onProgress => {
      const job = new EtcdImport(source, client, {
        prefix,
        replaces: options.replace === true,
        allowsRenumbering: options.allowRenumbering === true,
        allowsWrites: options.allowWrites === true,
        onProgress,
      });
      return { run: () => job.run(), getAdvice: () => adviceByChanges[job.changes] };
    });
  }).finally(() => source.close());
  const { keys, bytes, leases, revision, keepsRevisions, deletedKeys, missedChange } = result;
  if (missedChange !== undefined)
    printNotice(`warning: the copy lacks changes that etcd had during the import: ${missedChange}`);
  if (deletedKeys > 0) printNotice(`--replace deleted ${deletedKeys} keys of the cluster`);
  if (hasUser && leases > 0)
    printNotice(
      'the leases belong to the importing user; only that user and admins can renew them',
    );
  const text = `copied and verified ${keys} keys (${bytes} bytes) and ${leases} leases from etcd revision ${revision}`;
  printResult(
    options,
    {
      keys,
      bytes,
      leases,
      etcd_revision: Number(revision),
      revisions_kept: keepsRevisions,
      etcd_changed: missedChange !== undefined,
    },
    keepsRevisions ? text : `${text}, without their revisions and versions`,
  );
}

function readSourceOptions(endpoint: string, options: Options): SourceOptions {
  const [, scheme, address = ''] = /^(?:(https?):\/\/)?([^/@,]*)\/?$/.exec(endpoint) ?? [];
  // The endpoint is not quoted, because a URL may contain a password.
  if (findAddressError(address) !== undefined) {
    throw new StartupError(
      'the endpoint is invalid; expected one HOST:PORT or URL, such as 127.0.0.1:2379',
    );
  }
  const tls = readTlsFiles('etcd', {
    ca: options.etcdCa,
    cert: options.etcdCert,
    key: options.etcdKey,
  });
  if (tls !== undefined && scheme === 'http')
    throw new StartupError(
      'the endpoint begins with http://, but TLS files are given; use https://',
    );
  return {
    address,
    ...((tls !== undefined || scheme === 'https') && { tls: tls ?? {} }),
    ...(options.etcdUser !== undefined && { user: readUser(options.etcdUser) }),
  };
}

function readUser(name: string): NonNullable<SourceOptions['user']> {
  const password = process.env['ETCDCTL_PASSWORD'];
  if (password === undefined || name.includes(':'))
    throw new StartupError('--etcd-user takes only the name; put the password in ETCDCTL_PASSWORD');
  return { name, password };
}
