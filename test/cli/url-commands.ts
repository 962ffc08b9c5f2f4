import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tokenize } from '../../src/common/tokenize.ts';

/** A command line. `$NAME` stands for a value that an earlier row has saved. */
export type Row = {
  readonly line: string;
  /** Matches stdout followed by stderr. */
  readonly output: RegExp;
  /** The exit code. Defaults to 0. */
  readonly code?: number;
  /** Also runs the command with `--json`. */
  readonly alsoJson?: true;
  /** Saves the first group of `output` under this name. */
  readonly saves?: string;
  /** Repeats the command until its output matches. */
  readonly polls?: true;
  /** Stops the command with SIGTERM once its output matches. */
  readonly runsForever?: true;
};

const row = (line: string, output: RegExp, options: Partial<Row> = {}): Row => ({
  line,
  output,
  ...options,
});
const read = (line: string, output: RegExp): Row => row(line, output, { alsoJson: true });
const fails = (line: string, output: RegExp, code = 1): Row => row(line, output, { code });

const longestKey = 'k'.repeat(1024);
const bigNumber = '12345678901234567890.10';

/**
 * The commands that need only the gateway. The rows of a group run in order, and depend on no other
 * group.
 */
export const gatewayRows: Readonly<Record<string, readonly Row[]>> = {
  keys: [
    row('kv SET "a b/é" one', /^OK\n$/),
    row('kv SET "a b/é" two --prev', /^one\n$/),
    row(`kv SET ${longestKey} long --ttl 600`, /^OK\n$/),
    row(`kv GET ${longestKey}`, /^long\n$/),
    read('kv GET a', /^\n$/),
    row('kv INCR .. -5', /^-5\n$/),
    read('kv LIST --sort mod-revision --order descend --limit 1', /^\.\. -5\n$/),
    row('kv LIST --start z --end a --count-only', /^0\n$/),
    row('kv KEYS a', /^"?a b\/é"?\n$/),
    fails('kv INCR "a b/é"', /^the stored value is not a number/, 2),
    fails('kv SET a b --lease 999', /^there is no such lease/, 2),
    fails('kv GET ""', /a key must have 1 to/, 2),
    fails('kv GET a --revision 999999', /revision/),
    fails('kv COMPACT 999999', /^the revision does not exist yet/, 2),
    row('kv COMPACT 3', /^3\n$/),
    fails('kv GET a --revision 1', /revision/),
    row('kv DEL ..', /^1\n$/),
    row('kv DEL --prefix k', /^1\n$/),
  ],
  leases: [
    row('lease grant 31536000', /^(\d+)\n$/, { saves: 'LEASE' }),
    row('kv SET leased 1 --lease $LEASE', /^OK\n$/),
    row('lease keep-alive --once $LEASE', /renewed for 31536000 s\n$/),
    row('lease keep-alive $LEASE', /^[^\n]* renewed for 31536000 s\n$/, { runsForever: true }),
    read('lease show $LEASE', / left\nkey leased\n$/),
    read('lease list', /^lease \d+ of 31536000 s/),
    row('lease revoke $LEASE 999', /^1\n$/),
    fails('lease show $LEASE', /has expired, was revoked/),
    fails('lease keep-alive $LEASE', /has expired, was revoked/),
    read('lock door --ttl 86400 -- printenv LOCK_NAME LOCK_TOKEN', /^door\n\d+\n$/),
    fails('lock door --wait 5 -- sh -c "exit 7"', /^$/, 7),
  ],
  journal: [
    row('put entries.json', /^stored 1 entry/),
    read('log', new RegExp(`^1\t{"n":${bigNumber}}\n$`)),
    row('log --follow', /^1\t.*\n$/, { runsForever: true }),
    read('trim --older-than 1h', /^trimmed 0 entries; the journal now starts at entry 1 /),
    fails('trim --before 3', /the next entry will be 2/),
    fails('trim --older-than 30', /Add the unit s, m, h or d, as in 30d/),
    fails('trim', /pass --before SEQ or --older-than/),
    fails('journal declare-lost 1 1 --yes', /can still read entries 1 to 1.*With --force/),
    fails('journal declare-lost 1 2 --force', /the last entry is 1/),
    fails('journal declare-lost 1 1 --force', /gives up entries 1 to 1.*pass --yes/),
    row('trim --before 2', /^trimmed 1 entry; the journal is empty/),
    row('journal declare-lost 1 1 --yes', /^declared entries 1 to 1 lost/),
    row('log', /^$/),
    row('backup new.backup', /new.backup: \d+ keys and \d+ entries/),
    row('put entries.json --stream a/1 --after 0', /^stored 1 entry: sequence number 2/),
    fails('put entries.json --stream a/1 --after 0', /last entry is 2; nothing was stored/),
    fails('put entries.json --from-log', /line 1 .*expects "seq" and "data"/),
    read('log --prefix a/ --since 1h --reverse', /^2\t.*\n$/),
    fails('log --since yesterday', /expected a duration/),
    read('stream list', /^a\/1\t2\n$/),
    row('trim --prefix a/ --dry-run', /^would trim 1 entry of 1 stream with the prefix "a\/"/),
    row('trim --stream a', /^trimmed 0 entries of the stream "a"/),
    fails('trim --stream a --stream b', /one trim per name/),
    fails('trim --stream --dry-run', /the name is missing/),
    row('retention set logs/ 7d', /keep their entries for 7 days/),
    fails('retention set logs/audit/ 30d', /conflicts with the one for "logs\/"/),
    fails('retention set logs/ 7d --max-size 500', /expected at least 1 MiB/),
    row('retention set logs/ 7d --max-size 1.5G', /7 days, and as long as they fit into 1.5 GiB/),
    read('retention list', /^logs\/\t7 days\tat most 1.5 GiB\tempty\n/),
    row('retention remove logs/', /^removed the rule/),
    fails('retention remove logs/', /has no rule/),
    row('consumer list', /^there are no consumers/),
    fails('consumer move c end', /there is no consumer "c"/),
    fails('consumer remove c', /there is no consumer "c"/),
    row('snapshot --erase', /^n0 took a snapshot and erased deleted data in \d+ ms$/m),
  ],
  jobs: [
    row(`job add q ${bigNumber} --id a:1 --delay 600 --attempts 2`, /^a:1\n$/),
    row(`job add q ${bigNumber} --id a:1 --json`, /"duplicate":true/),
    fails('job add q 2 --id a:1', /has the ID of an existing job/),
    fails('job add q 2 --at never', /runAt/),
    read('job get a:1', new RegExp(`"payload":${bigNumber}`)),
    fails('job get none', /none/),
    row(`job send a:1 approval ${bigNumber}`, /^$/),
    fails('job send a:1 approval {by', /the data/),
    fails('job send none approval 1', /no job "none"/),
    read('job get a:1 --json', /"unread_messages":1/),
    read('job list --queue q --state scheduled', /^a:1\tq\tdefault\tscheduled\t0\/2\n$/),
    fails('job promote a:1 --step nap', /does not wait for "nap"/),
    row('job promote a:1', /^$/),
    row('job cancel a:1 --json', /"action":"cancel"/),
    fails('job promote a:1', /cancelled/),
    fails('job retry a:1 --from ship', /has no step "ship"/),
    row('job retry a:1', /^$/),
    row('queue pause q', /"paused": true/),
    read('queue list', /^q\t1 ready, paused\n$/),
    read('queue workers', /^$/),
    row('queue clean q --state dead --older-than 3600', /^dead jobs removed: 0\n$/),
    row('queue resume q', /"paused": false/),
    row('job add q 3 --id gone', /gone/),
    row('job remove gone --json', /"action":"remove"/),
    fails('job remove gone', /gone/),
    read('queue set q "{\\"concurrency\\":3}"', /"concurrency": 3/),
    fails('queue set q "{\\"concurrency\\":0}"', /concurrency/),
    row('worker --queue q --exec cat --name w', /^a:1 done$/m, { runsForever: true }),
    row(`job add q ${bigNumber} --id a:1 --wait`, /"state":"done"/),
    read(`schedule put s "{\\"cron\\":\\"0 8 1 1 *\\",\\"payload\\":${bigNumber}}"`, /^s\tnext /),
    read('schedule list', /never yet\n$/),
    row('schedule remove s', /^$/),
    fails('schedule remove s', /there is no schedule "s"/),
  ],
  services: [
    row('node list', /^n0\topen\t.*process/, { polls: true, alsoJson: true }),
    read('deploy shop.yaml --plan', /^web\t- -> n0/),
    row('deploy shop.yaml --wait', /^web\t\S+\tn0[\s\S]*shop is ready\n$/),
    row('service list', /^shop\tweb\t(\S+)\tn0\thealthy/, { polls: true, saves: 'INSTANCE' }),
    read('deploy shop.yaml', /nothing has changed/),
    row('deploy shop.yaml override.yaml --plan', /^web\t/),
    read('service show shop', /^shop, by .*\nweb\t/),
    row('service logs shop', /^hello\n$/, { polls: true, alsoJson: true }),
    row('service logs shop --follow', /^hello\n$/, { runsForever: true }),
    fails('service logs none', /no logs found for deployment "none"/),
    fails('service show none', /there is no deployment "none"/),
    // With one server, an instance has nowhere to go.
    fails('service move $INSTANCE', /cannot be moved/),
    fails('service move none', /there is no such instance/),
    row('node cordon n0', /^n0 is cordoned\n$/),
    row('node drain n0', /^n0 is draining\n$/),
    row('node uncordon n0', /^n0 is open\n$/),
    fails('node cordon n9', /there is no such node/),
    fails('node drain n9', /only if it runs services, which need a "workloads" section/),
    fails('service rollback shop', /no previous version/),
    row('service scale shop web 0', /^web: 0\n$/),
    fails('service scale shop none 1', /no such service/),
    row('service restart shop web', /^restarting web\n$/),
    fails('service rollback shop', /no previous version/),
    row('deploy shop.yaml override.yaml', /^web\t/),
    row('service rollback shop', /^rolling back shop\n$/),
    read('volume list', /^$/),
    fails('volume remove shop data', /there is no such volume/),
    fails('volume remove shop', /name one volume, or pass --all/),
    row('service remove shop', /^removing shop\n$/),
    fails('service remove shop', /there is no deployment "shop"/),
  ],
  access: [
    row('role put app "keys:read:a b" queues:submit', /^role app: /),
    row('role grant app services:read', /^updated role app\n$/),
    row('role revoke app queues:submit', /^updated role app\n$/),
    read('role list', /^app\tcustom\t"keys:read:a b" services:read$/m),
    row('user add ada@example.org app', /^added user/),
    fails('user add ada@example.org', /already/),
    row('user grant ada@example.org reader', /^updated user/),
    row('user revoke ada@example.org app', /^updated user/),
    read('user list', /^ada@example.org\treader\t/m),
    row(
      'token create ada@example.org --ttl 1h --label laptop',
      /^grt_(\w{16})_[\s\S]*it expires at about 2/,
      { saves: 'ID' },
    ),
    row('token revoke $ID', /^revoked token/),
    read('token list ada@example.org', /\trevoked .*\tlaptop\n$/),
    row('token create ada@example.org --out token --json', /"file":"token"/),
    row('whoami --token-file token', /^user\tada@example.org\n/, { alsoJson: true }),
    fails('user list --token-file token', /cluster:admin/),
    fails('token list nobody', /there is no user nobody/),
    row('user remove ada@example.org', /^removed user/),
    row('role remove app', /^removed role app\n$/),
    fails('tls revoke 0A:BD', /no record of the serial number 0abd.*--force/),
    row('tls revoke 0A:BC --force', /^revoked the certificate 0abc of an unknown holder\n$/),
    fails('tls revoke .', /expected a certificate file/),
    fails('tls revoke none.pem', /there is no file none.pem/),
    row('tls status', /^n0\tserver\t\w+\tvalid until .*\n[\s\S]*\t0abc\trevoked\n$/),
    read('audit', /ada@example.org/),
  ],
  cluster: [
    row('status', /health +GREEN/),
    row('doctor', /problems? found/),
    row('leader transfer n0', /^n0 is the leader\n$/),
    fails('leader transfer n9', /n9/),
    read('member list', /^n0 {2}leader /),
    fails('member add n1', /lists no server "n1"/),
    row('member add n1 $ADDRESS --non-voter --no-wait', /^accepted/),
    row('member promote n1 --no-wait', /^accepted/),
    row('member demote n1 --no-wait', /^accepted/),
    row('member replace n1 --no-wait', /^accepted/),
    fails('member replace n0', /n0 is still running .*--force/),
    fails('member replace n1 --with n0', /n0 is already a voting member .*member remove n1/),
    row('member remove n1', /^done: n0; n0 is the leader$/m),
    fails('member remove n9', /there is no n9, only n0/),
  ],
};

/** The commands that need the servers' gRPC ports, and the reason that they give. */
export const grpcRows: readonly Row[] = [
  fails('restore --from-text logs.txt', /no HTTP route/),
  fails('journal repair --from new.backup', /no HTTP route/),
  fails('import etcd $ADDRESS', /no HTTP route/),
  fails('import bullmq redis://$ADDRESS', /no HTTP route/),
  fails('security status', /no HTTP route/),
  fails('member invite n5=$ADDRESS --config $CONFIG', /no HTTP route/),
  fails('member uninvite n5', /no HTTP route/),
  fails('deploy secret.yaml', /includes local files, .* no HTTP route accepts/),
  fails('service exec shop web -- sh', /no HTTP route/),
  fails('job get events', /the job "events" has no HTTP route/),
];

/** `bench` has always used only a gateway, and its output is a measurement. */
export const benchRow: Row = row('bench --seconds 1 --warmup 0', /./);

/** Returns the arguments of a row. `flags` go before `--`. */
export function toArguments(
  { line }: Row,
  values: Readonly<Record<string, string>>,
  flags: readonly string[],
): string[] {
  const args = tokenize(line).map(arg =>
    arg.replace(/\$([A-Z]+)/, (_, name) => values[name] ?? ''),
  );
  return args.toSpliced(args.includes('--') ? args.indexOf('--') : args.length, 0, ...flags);
}

/** Writes the files that the rows name. */
export function writeInputFiles(folder: string): void {
  const command = [process.execPath, '-e', 'console.log("hello"); setTimeout(() => {}, 900000)'];
  const web = { command, stop_grace_period: '200ms' };
  for (const [name, content] of Object.entries({
    'entries.json': `{"n":${bigNumber}}`,
    'logs.txt': 'SET a b 1\n',
    'shop.yaml': JSON.stringify({ name: 'shop', 'x-service-type': 'Process', services: { web } }),
    'override.yaml': 'services: {web: {env_file: web.env, environment: {A: "$HOME $$5"}}}',
    'web.env': 'B=1',
    'secret.yaml':
      'name: s\nservices: {web: {image: web, secrets: [key]}}\nsecrets: {key: {file: web.env}}',
  }))
    writeFileSync(join(folder, name), content);
}
