# shellcheck shell=sh
# The functions that read and change a host, as root. They need only a POSIX shell, systemd and the base tools of any
# distribution, and they decide nothing about the node: agent/ does that.
#
# Every call sets token, which identifies the run, incoming, program, home, unit_path, root and start_arguments. It also
# sets the variables that the function's comment names. With set -u, a missing one is an error.
# shellcheck disable=SC2154
#
# A line of the output is `@NAME BASE64` for a result, or `>TEXT` for progress. Other lines, such as those of a login
# script, mean nothing. A function that fails exits with 1, and says why on the standard error.
set -eu
# A step must end by itself when the connection dies.
trap '' HUP PIPE
umask 077
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd /
# A login script may have left its line unfinished.
echo
link=/usr/local/bin/rookery scratch=/run/rookery-check-$token
run_lock=/run/rookery-deploy.lock step_lock=/run/rookery-deploy-step.lock

say() { printf '>%s\n' "$1" 2>/dev/null || true; }
fail() { printf '%s\n' "$@" >&2 || true; exit 1; }
# usage: result NAME COMMAND...
result() { printf '@%s ' "$1"; shift; { "$@" 2>/dev/null || true; } | base64 | tr -d '\n'; echo; }
property() { systemctl show --property "$1" rookery | cut -d = -f 2-; }
certificates_of() { sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$1"; }
# usage: write FILE OWNER MODE <CONTENT
write() { rm -f "$1"; cat >"$1"; chown "$2" "$1"; chmod "$3" "$1"; sync "$1"; }
move() { mv -f "$1" "$2"; sync "$(dirname "$2")"; }
put() { write "$1.new" "$2" "$3"; move "$1.new" "$1"; }

# Holds the lock of the run until its heartbeats on the standard input end. Needs incoming and owner.
hold() {
  exec 9>>$run_lock 8>>$step_lock
  flock -w 2 9 || { result busy sed 1d $run_lock; exit 1; }
  printf '%s\n%s\n' "$token" "$owner" >$run_lock
  flock -n 8 || { say 'waiting for the step of an interrupted run'; flock 8; }
  exec 8>&-
  rm -rf /opt/.rookery-incoming-* /run/rookery-check-*
  trap 'rm -rf "$incoming" "$scratch"' EXIT
  trap exit INT TERM
  result locked true
  while timeout --foreground 60 sh -c 'read -r heartbeat' 9>&-; do :; done
}
check_lock() {
  if [ "$(head -1 $run_lock)" != "$token" ] || flock -n $run_lock true; then fail 'This run has lost its lock'; fi
}
begin_step() { exec 8>>$step_lock; flock 8; check_lock; }

drop_ins() { for file in $(property DropInPaths); do cat "$file"; echo; done; }
inspect_certificates() {
  result authorities cat "$home/ca.pem"
  result certificate certificates_of "$home/node.pem"
}
inspect() {
  result clock date +%s
  result architecture uname -m
  [ -d /run/systemd/system ] || return 0
  result systemd systemctl --version
  result staged sh -c "cat $root/versions/*/release.json"
  result commandPath readlink -e $link
  result settings cat "$home/node.properties"
  result unit cat "$unit_path"
  inspect_certificates
  for name in settings unit authorities certificate note; do result "deployed-$name" cat "$root/deployed/$name"; done
  [ -e "$root/deployed/unit" ] || result commandVersion rookery --version
  result dropIns drop_ins
  result enabled systemctl is-enabled rookery
  result unfinished ls -d "$root/previous"
  for name in node.properties rookery.service; do
    result "previous-$name" cat "$root/previous/$name"; result "attempted-$name" cat "$root/previous/attempted-$name"
  done
  result homeEntries ls -A "$home"
  result fstab findmnt --fstab --raw --noheadings --output TARGET
  result mounts findmnt --raw --noheadings --output TARGET
}

# A minimal system has no find.
names_in() { ls -A "$1/" 2>/dev/null; }
is_empty() { ! names_in "$1" | grep -qvx 'lost+found'; }
first_partition() { names_in "$1" | grep -vx __cluster_metadata-0 | grep -E -m 1 '.-[0-9]+$'; }
is_ours() { [ "$(stat -L -c %U "$1")" = rookery ]; }
each_directory() { printf '%s\n' "$directories" | while IFS= read -r directory; do "$1" "$directory"; done; }
describe_directory() {
  name=$(printf %s "$1" | base64 | tr -d '\n')
  result "meta:$name" cat "$1/meta.properties"
  result "real:$name" readlink -m "$1"
  is_empty "$1" || is_ours "$1" || result "foreign:$name" echo yes
  result "partitions:$name" first_partition "$1"
}
listening() { awk '$4 == "0A" { print $2 }' "/proc/net/$1"; }
# Needs peers. getent exits with 2 if it finds no address.
unknown_peers() {
  for peer in $peers; do { getent ahosts "$peer" >/dev/null || [ $? != 2 ] || echo "$peer"; } & done
  wait
}
# Prints each NAME=VALUE of the unit on a line. systemd separates them by blanks, and puts some in double quotes. The shell
# must not read that text: older versions of systemd leave a $, ; or ( in a password without quotes.
unit_variables() {
  property Environment | awk '{
    word = ""; quoted = 0
    for (i = 1; i <= length($0) + 1; i++) {
      c = substr($0, i, 1)
      if (quoted && c == "\\") word = word substr($0, ++i, 1)
      else if (c == "\"" && (quoted || word == "")) quoted = !quoted
      else if (c != "" && (quoted || c != " ")) word = word c
      else { if (word ~ /^[A-Za-z_][A-Za-z_0-9]*=/) print word; word = "" }
    }
  }'
}
# usage: export_lines TEXT. A here-document would fail on a full disk, because bash before 5.1 writes it to a file.
export_lines() {
  set -f; blanks=$IFS; IFS='
'
  for line in $1; do export "${line?}"; done
  set +f; IFS=$blanks
}
# The variables of the unit and its drop-ins may set or fill in settings.
use_environment() {
  export_lines "$(unit_variables)"
  for file in $(property EnvironmentFiles | cut -d ' ' -f 1); do
    [ -r "$file" ] || continue
    export_lines "$(sed -n -e 's/\r$//' -e "s/=[\"']\(.*\)[\"']$/=\1/" -e '/^[A-Za-z_][A-Za-z_0-9]*=/p' "$file")"
  done
}
# Runs start --check in a copy of the node's home that has the new files, and links to all others.
check_start() (
  mkdir "$1" && cd "$1" || exit
  printf %s "$settings" >node.properties; printf %s "$users" >users.txt
  printf %s "$authorities" >ca.pem; printf %s "$key" >node.pem
  for entry in "$home/"*; do [ ! -e "$entry" ] || [ -e "$(basename "$entry")" ] || ln -s "$entry" .; done
  use_environment
  # shellcheck disable=SC2086 # These are several words.
  if output=$("$program" $start_arguments --check 2>&1); then echo ok; else echo failed; fi
  printf %s "$output" | sed "s|$1|$home|g"
)
# Needs directories, peers, checks, and the files of check_start.
examine() {
  each_directory describe_directory
  result unknownPeers unknown_peers
  result sockets listening tcp
  result sockets6 listening tcp6
  [ -z "$checks" ] || result check check_start "$scratch/check"
  rm -rf "$scratch/check"
}

# Needs incoming. The archive may come from a system without file modes.
finish_unpacking() {
  chmod -R u=rwX,go=rX "$incoming"; chmod 755 "$incoming"/bin/*
  if output=$("$incoming/bin/rookery" --version 2>&1); then return; fi
  case "$output" in
    *libatomic.so*) fail "Node needs the library libatomic. Install the package libatomic1 (Debian, Ubuntu) or libatomic (RHEL)" ;;
    *) fail "The archive does not run here: $output" ;;
  esac
}

# Keeps the agent and the admin's login in memory until the lock ends. Needs code, admin, and in base64 truststore and keystore.
equip() {
  check_lock
  mkdir "$scratch"
  printf %s "$code" >"$scratch/agent.mjs"
  { printf '%s\n\n' "$admin"; add_store truststore "$truststore"; add_store keystore "$keystore"; } >"$scratch/admin.properties"
}
add_store() { [ -z "$2" ] || { printf %s "$2" | base64 -d >"$scratch/$1"; echo "ssl.$1.location=$scratch/$1"; }; }
# Needs request. The agent uses the Node and the dependencies of the release.
agent() { printf %s "$request" | NODE_PATH="${program%/bin/*}/node_modules" "${program%/*}/node" "$scratch/agent.mjs"; }
agent_step() { begin_step; agent; }

as_admin() { "$program" "$@" --command-config "$scratch/admin.properties"; }
# usage: ask_node ID    Only that node can answer, and only to a user with the admin's rights.
ask_node() { as_admin configs describe broker "$1" --timeout 10 >/dev/null; }
check_service() { result findings as_admin doctor --write --json --timeout 10; }

prepare_home() {
  getent group rookery >/dev/null || groupadd --system rookery
  id rookery >/dev/null 2>&1 || useradd --system --shell /usr/sbin/nologin --gid rookery rookery
  (umask 022; mkdir -p "$root/versions" "$(dirname $link)")
  mkdir -p "$root/deployed"
  prepare_directory "$home"
}
# A directory that a node has used may come from a machine with other user ids.
prepare_directory() {
  [ -d "$1" ] || { (umask 022; mkdir -p "$(dirname "$1")"); mkdir "$1"; }
  if ! is_ours "$1" && { [ "$1" = "$home" ] || is_empty "$1" || [ -e "$1/meta.properties" ]; }; then
    chown -R -h rookery "$1/."; chmod 700 "$1"
  fi
}

# Needs authorities.
install_authorities() {
  begin_step; prepare_home
  printf %s "$authorities" | put "$home/ca.pem" rookery 600
  put "$root/deployed/authorities" root 600 <"$home/ca.pem"
}
# Needs authorities and key. The node must trust a CA before it gets a certificate from that CA.
install_certificates() {
  install_authorities
  printf %s "$key" | put "$home/node.pem" rookery 600
  certificates_of "$home/node.pem" | put "$root/deployed/certificate" root 600
}

# Needs incoming and release.
stage() {
  begin_step; prepare_home
  rm -rf "$root/staging" "$root/versions/$release"
  mv "$incoming" "$root/staging"
  if command -v restorecon >/dev/null; then restorecon -R "$root/staging"; fi
  sync -f "$root/staging"
  mv "$root/staging" "$root/versions/$release"
}

# Needs note.
write_note() { begin_step; prepare_home; printf %s "$note" | put "$root/deployed/note" root 600; }
# Needs users. A cluster that is formed anew must not get passwords that were replaced. Other lines stay.
update_users() {
  begin_step
  own='^[[:space:]]*(admin|node)[[:space:]]*='
  { grep -Ev "$own" "$home/users.txt" || true; printf %s "$users" | grep -E "$own"; } | put "$home/users.txt" rookery 600
}

# Writes the new files beside the present ones. Needs settings, unit, users and directories.
draft_files() {
  prepare_home; each_directory prepare_directory
  [ -e "$home/users.txt" ] || printf %s "$users" | put "$home/users.txt" rookery 600
  printf %s "$settings" | write "$home/node.properties.new" rookery 600
  printf %s "$unit" | write "$unit_path.new" root 644
}
# Also writes the files of the way back, which then needs no space on a disk.
draft_change() {
  discard_drafts; draft_files
  if [ -e "$root/previous" ]; then set -- "$root/previous/node.properties" "$root/previous/rookery.service"
  else set -- "$home/node.properties" "$unit_path"
  fi
  if [ -e "$1" ] && [ -e "$2" ]; then
    write "$home/node.properties.back" rookery 600 <"$1"
    write "$unit_path.back" root 644 <"$2"
    result wayBack echo yes
  fi
}
discard_drafts() { rm -f "$home/node.properties.new" "$home/node.properties.back" "$unit_path.new" "$unit_path.back"; }
# usage: use_drafts new|back    A running node does not notice it.
use_drafts() {
  move "$home/node.properties.$1" "$home/node.properties"
  move "$unit_path.$1" "$unit_path"
  systemctl enable --quiet --no-reload rookery
  systemctl daemon-reload
}
# A command that is no link is somebody's own, and is kept beside the link.
record_files() {
  if [ -f $link ] && [ ! -L $link ]; then mv $link $link.before-deploy; fi
  ln -sfn "$program" $link.new; mv -f $link.new $link
  printf %s "$settings" | put "$root/deployed/settings" root 600
  printf %s "$unit" | put "$root/deployed/unit" root 600
}
# It also notes the new files, so that a later run can tell them from an edit.
save_previous() {
  if [ ! -e "$root/previous" ]; then
    rm -rf "$root/draft"; mkdir "$root/draft"
    if [ -e "$unit_path" ] && [ -e "$home/node.properties" ]; then cp "$unit_path" "$home/node.properties" "$root/draft"; fi
    sync -f "$root/draft"; mv "$root/draft" "$root/previous"; sync "$root"
  fi
  printf %s "$settings" | put "$root/previous/attempted-node.properties" root 600
  printf %s "$unit" | put "$root/previous/attempted-rookery.service" root 600
}
forget_previous() { rm -rf "$root/draft"; mv "$root/previous" "$root/draft"; sync "$root"; rm -rf "$root/draft"; }
# Keeps the versions of the present and of the previous unit.
remove_old_versions() {
  for version in "$root/versions/"*; do
    if [ -e "$version/release.json" ] && ! cat "$unit_path" "$root/previous/rookery.service" 2>/dev/null | grep -qF "$version/"; then
      rm -rf "$root/staging"; mv "$version" "$root/staging"; rm -rf "$root/staging"
    fi
  done
}

# The stop and the start are one job of systemd, so the node starts even if this process is killed in between.
restart_unit() {
  pid=$(property MainPID)
  systemctl reset-failed rookery 2>/dev/null || true
  systemctl restart --no-block rookery
  [ "$pid" != 0 ] || return 0
  while [ -n "$(property Job)" ] && [ "$(property MainPID)" = "$pid" ]; do sleep 0.2; done
  [ "$(property MainPID)" != "$pid" ] || fail 'systemd has not restarted the node'
}
unit_state() { result state systemctl show --property MainPID,SubState,Job rookery; }
recent_log() { result log journalctl --quiet --unit rookery --lines 20 --output cat; }

begin_change() { save_previous; use_drafts new; }
keep_change() { record_files; remove_old_versions; forget_previous; }
undo_change() { use_drafts back; }
update_files() { begin_step; draft_files; use_drafts new; record_files; }
retire() { begin_step; systemctl disable --quiet --now rookery; }
