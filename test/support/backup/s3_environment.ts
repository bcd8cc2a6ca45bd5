/**
 * Importing this keeps a test, its threads and its children from the AWS account of the machine: from its keys,
 * profiles and roles, and from the address of the instance metadata. The runner and every stand-in for S3 import it.
 */
import { devNull } from "node:os";

const { env } = process;
for (const name of Object.keys(env)) if (name.startsWith("AWS_")) delete env[name];
env.AWS_EC2_METADATA_DISABLED = "true";
env.AWS_CONFIG_FILE = devNull;
env.AWS_SHARED_CREDENTIALS_FILE = devNull;
