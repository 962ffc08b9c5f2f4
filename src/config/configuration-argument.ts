import { z } from 'zod';

const loadedConfigurationFields = ['path', 'warnings', 'clusterName', 'nodes', 'limits', 'timing'];

/** Distinguishes a loaded configuration from a file name or the unparsed content of the file. */
export const loadedConfigurationSchema = z.custom(
  value =>
    typeof value === 'object' &&
    value !== null &&
    loadedConfigurationFields.every(name => name in value),
  'expected the result of loadConfiguration(file)',
);
