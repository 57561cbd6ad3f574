import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'

/**
 * The region of the environment or of the AWS profile, if either has one. The SDK's own search goes on to the EC2 metadata
 * service, which delays a start on any other machine.
 */
export async function configuredRegion(): Promise<string | undefined> {
  const { AWS_REGION, AWS_DEFAULT_REGION, AWS_PROFILE, AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE } = process.env
  const profile = AWS_PROFILE || 'default'
  return (
    AWS_REGION ||
    AWS_DEFAULT_REGION ||
    (await regionIn(AWS_SHARED_CREDENTIALS_FILE || join(homedir(), '.aws', 'credentials'), profile)) ||
    (await regionIn(AWS_CONFIG_FILE || join(homedir(), '.aws', 'config'), profile))
  )
}

async function regionIn(path: string, profile: string): Promise<string | undefined> {
  const sections = (await readFile(path, 'utf8').catch(() => '')).split(/^\s*\[/m)
  const own = sections.find((section) => /^\s*(?:profile\s+)?(\S+?)\s*\]/.exec(section)?.[1] === profile)
  return /^\s*region\s*=\s*([\w-]+)/m.exec(own ?? '')?.[1]
}
