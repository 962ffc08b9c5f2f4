import { dirname, join, relative } from 'node:path';
import { quoteForShell } from '../../common/shell-quote.ts';
import type { SecuritySettings } from '../../config/security-settings.ts';
import { mainPath } from '../../launcher/node-command.ts';
import { caFile } from '../../security/tls-files.ts';

const entries = `'[{"hello":"world"}]'`;

/**
 * Formats a command that appends an entry through the gateway at `url`. For a secured cluster it
 * reads the admin token from its file, so the token is never printed.
 */
export function formatFirstWrite(url: string, security: SecuritySettings | undefined): string {
  const files = security && {
    ca: quotePath(caFile(security.tls)),
    token: quoteTokenPath(security),
  };
  // Windows PowerShell has another `curl`, and drops the double quotes in a program's arguments.
  if (process.platform === 'win32') {
    const flags = files ? ` --ca ${files.ca} --token-file ${files.token}` : '';
    return `echo ${entries} | node ${quotePath(mainPath)} put --url ${url}${flags}`;
  }
  const flags = files
    ? ` --cacert ${files.ca} -H "authorization: Bearer $(cat ${files.token})"`
    : '';
  return `curl -s${flags} ${url}/put_all -H 'content-type: application/json' -d ${entries}`;
}

/** Formats the flags that other commands need for a secured cluster. */
export const formatAccessFlags = (configurationPath: string, security: SecuritySettings): string =>
  `--config ${quotePath(configurationPath)} --token-file ${quoteTokenPath(security)}`;

const quoteTokenPath = ({ tls }: SecuritySettings): string =>
  quotePath(join(dirname(tls), 'admin.token'));

const quotePath = (path: string): string => quoteForShell(relative('.', path));
