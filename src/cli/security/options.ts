import { Option } from 'commander';
import { parseHostArgument } from '../support/options.ts';

export const certificateHostOption = (): Option =>
  new Option(
    '--host <host>',
    'additional host name or IP address for HTTPS (repeatable)',
  ).argParser((text, hosts: readonly string[] | undefined) => [
    ...(hosts ?? []),
    parseHostArgument(text),
  ]);

export const caCertOption = (): Option =>
  new Option('--ca-cert <file>', 'use your own CA: its certificate and issuers up to the root');

export const caKeyOption = (help = 'private key of the CA (default: tls/ca.key)'): Option =>
  new Option('--ca-key <file>', help);
