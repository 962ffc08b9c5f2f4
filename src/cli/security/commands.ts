import { Argument, type Command, Option } from 'commander';
import { securityModes } from '../../config/security-settings.ts';
import { identityKinds } from '../../security/identity.ts';
import { yesOption } from '../support/accept-loss.ts';
import { addClusterOptions } from '../support/cluster-options.ts';
import { configOption, integerParser } from '../support/options.ts';
import { caCertOption, caKeyOption, certificateHostOption, parseHostPattern } from './options.ts';

/** Registers the commands that create and rotate credentials. */
export function addSecurityCommands(program: Command): void {
  program
    .command('init')
    .description('create the configuration, certificates and admin token of a secured cluster')
    .argument('<servers...>', 'servers as NAME=HOST:PORT, such as n0=10.0.0.1:7051')
    .requiredOption('--dir <dir>', 'directory to write to')
    .option('--name <name>', 'cluster name', 'gossip-raft')
    .option('--non-voter <names...>', 'listed servers that replicate without voting')
    .addOption(certificateHostOption())
    .addOption(caCertOption())
    .addOption(caKeyOption('private key of --ca-cert'))
    .action(async (servers: readonly string[], options) => {
      const { initCluster } = await import('./init.ts');
      await initCluster(servers, options);
    });
  addRolloutCommands(program);
  addTlsCommands(program);
}

function addRolloutCommands(program: Command): void {
  const securityCommand = program.command('security').description('secure an existing cluster');
  securityCommand
    .command('init')
    .description('create certificates and an admin token for an existing configuration')
    .addOption(
      new Option(
        '--mode <mode>',
        'first mode (default: accept if a server is running, else require)',
      ).choices(['accept', 'require']),
    )
    .addOption(configOption())
    .addOption(certificateHostOption())
    .addOption(caCertOption())
    .addOption(caKeyOption('private key of --ca-cert'))
    .action(async options => {
      const { initSecurity } = await import('./init.ts');
      await initSecurity(options);
    });
  securityCommand
    .command('mode')
    .description('set the security mode in the configuration file')
    .addArgument(new Argument('<mode>', 'new mode').choices(securityModes))
    .option('--force', 'allow skipping a mode, which interrupts a running cluster')
    .addOption(configOption())
    .action(async (mode, options) => {
      const { setSecurityMode } = await import('./mode.ts');
      setSecurityMode(mode, options);
    });
  addClusterOptions(securityCommand.command('status'))
    .description('show modes and certificates; exit with code 1 unless the next step is safe')
    .addOption(configOption())
    .action(async options => {
      const { showSecurityStatus } = await import('./status.ts');
      await showSecurityStatus(options);
    });
}

function addTlsCommands(program: Command): void {
  const tlsCommand = program
    .command('tls')
    .description('issue, list and revoke certificates, and rotate the CA');
  tlsCommand
    .command('issue')
    .description('issue or renew a certificate')
    .addArgument(
      new Argument('<kind>', 'kind of identity that the certificate is issued to').choices(
        identityKinds,
      ),
    )
    .argument('<name>', "name of the server, gateway or user; '*' is every server")
    .addOption(certificateHostOption(parseHostPattern))
    .addOption(daysOption())
    .option('--out <dir>', 'write a separate TLS directory (default: the configured one)')
    .addOption(yesOption('it replaces the ca.pem of another CA in that directory'))
    .addOption(caKeyOption())
    .addOption(configOption())
    .action(async (kind, name: string, options) => {
      const { issueCertificate } = await import('./issue.ts');
      await issueCertificate({ kind, name }, options);
    });
  addClusterOptions(tlsCommand.command('status'))
    .description('list the certificates in use and the revoked ones')
    .addOption(configOption())
    .action(async options => (await import('./revoke.ts')).showCertificates(options));
  addClusterOptions(tlsCommand.command('revoke'))
    .description('revoke a certificate and close its connections')
    .argument('<certificate>', 'certificate file, serial number or SHA-256 fingerprint')
    .option(
      '--force',
      'revoke it although it is unknown or a member uses it, unless that costs the quorum',
    )
    .addOption(configOption())
    .action(async (certificate: string, options) =>
      (await import('./revoke.ts')).revokeCertificate(certificate, options),
    );
  addRotationCommands(tlsCommand);
}

function addRotationCommands(tlsCommand: Command): void {
  const rotateCaCommand = tlsCommand
    .command('rotate-ca')
    .description('replace the CA in three steps');
  const importRotateCa = () => import('./rotate-ca.ts');
  rotateCaCommand
    .command('start')
    .description('add a new CA to ca.pem')
    .addOption(caCertOption())
    .addOption(configOption())
    .action(async options => (await importRotateCa()).startRotation(options));
  rotateCaCommand
    .command('reissue')
    .description('reissue certificates with the new CA, except for removed and revoked holders')
    .addOption(daysOption())
    .addOption(caKeyOption('private key of the new CA, if it is your own'))
    .addOption(configOption())
    .action(async options => (await importRotateCa()).reissueCertificates(options));
  rotateCaCommand
    .command('finish')
    .description('remove the old CA from ca.pem')
    .addOption(configOption())
    .action(async options => (await importRotateCa()).finishRotation(options));
}

const daysOption = (): Option =>
  new Option('--days <days>', 'days until expiry (default: 3650)').argParser(
    integerParser(1, 7300),
  );
