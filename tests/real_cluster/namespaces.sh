#!/usr/bin/env bash
# The namespaces of a real cluster. cluster.py calls the functions: `namespaces.sh FUNCTION ARGUMENT...`.
# The cluster and each machine last until their standard input ends, which it also does when the caller is killed.
# Then the first process of their PID namespace exits, and the kernel ends all others and drops mounts and links.
set -euo pipefail

cgroups() { # those of this process. Ours lie below them, so that the caller's limits hold.
  while IFS=: read -r _ controllers path; do
    controllers=${controllers#name=}
    if [ -d "/sys/fs/cgroup/${controllers:-unified}" ]; then echo "/sys/fs/cgroup/${controllers:-unified}${path%/}"; fi
  done </proc/self/cgroup
}

new_cgroup() {
  mkdir -p "$1"
  for file in cpuset.cpus cpuset.mems; do
    if [ -f "$1/$file" ]; then cat "$1/../$file" >"$1/$file"; fi
  done
}

remove_cgroups() { # NAME
  for parent in $(cgroups); do
    for _ in {1..100}; do # a cgroup is busy for a moment after its last process
      if [ ! -d "$parent/$1" ] || find "$parent/$1" -depth -type d -delete 2>/dev/null; then continue 2; fi
      sleep 0.1
    done
    echo "can't remove the cgroup $parent/$1" >&2 && return 1
  done
}

cluster() { # prints the id of its first process and its folder
  trap '' INT TERM HUP PIPE
  folder=$(mktemp -d -t kchaos-cluster-XXXXXX)
  trap 'rm -rf "$folder"; remove_cgroups "${folder##*/}"' EXIT
  for parent in $(cgroups); do
    group=$parent/${folder##*/}
    new_cgroup "$group"
    # On a busy machine, probes would time out with the usual weight of 1024.
    if [ -f "$group/cpu.shares" ]; then echo 8192 >"$group/cpu.shares"; fi
  done
  unshare --net --mount --uts --pid --fork --kill-child bash "$0" in_cluster "$folder"
}

in_cluster() {
  read -r pid _ </proc/self/stat
  mount -t proc proc /proc
  mount -t tmpfs tmpfs /run
  echo "$pid $1"
  cat >/dev/null
}

machine() { # FOLDER NAME: runs each line of FOLDER/NAME/programs
  cd "$1/$2"
  for parent in $(cgroups); do
    new_cgroup "$parent/${1##*/}/$2"
    echo 0 >"$parent/${1##*/}/$2/cgroup.procs"
  done
  if [ "$2" = master ]; then programs; else
    exec nsenter --net="/run/netns/$2" unshare --mount --uts --ipc --cgroup --pid --fork --kill-child bash "$0" in_node "$2"
  fi
}

programs() { # each starts again when it ends, as under an init system
  while read -ra command; do
    while :; do "${command[@]}" || sleep 0.5; done >>"${command[0]}.log" 2>&1 </dev/null &
  done <programs
  cat >/dev/null
}

kill_kubelet() { # NODE
  for pid in $(ip netns pids "$1"); do
    if grep -qsx kubelet "/proc/$pid/comm"; then kill -KILL "$pid"; fi
  done
}

in_node() {
  mount -t proc proc /proc
  echo "$1" >/proc/sys/kernel/hostname
  echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/bridge/bridge-nf-call-iptables >/dev/null
  mount -t tmpfs tmpfs /run

  # Nothing of the real machine can be changed. The kubelet would fail at that, so it is shown the values that it wants.
  for settings in kernel vm fs; do mount --bind -o ro "/proc/sys/$settings" "/proc/sys/$settings"; done
  for wanted in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    shown=$(mktemp -p /run)
    echo "${wanted#*=}" >"$shown"
    mount --bind -o ro "$shown" "/proc/sys/${wanted%=*}"
  done
  mount --bind /dev/null /dev/kmsg
  mkdir -p lib log
  mount --bind "$PWD" "$PWD" && cd "$PWD"
  mount --bind lib /var/lib
  mount --bind log /var/log
  mount -o remount,bind,ro /
  export TMPDIR=/run

  # In the cgroup namespace, new mounts show only the node's own subtree.
  umount --recursive /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    case $controllers in
      "") ;;
      name=*) mount --mkdir -t cgroup -o "none,$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}" ;;
      *) mount --mkdir -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$controllers" ;;
    esac
  done </proc/self/cgroup
  mount --make-rshared /

  containerd --config containerd.toml >>containerd.log 2>&1 </dev/null &
  until [ -S /run/containerd/containerd.sock ]; do kill -0 $! && sleep 0.1 || exit; done
  ctr --namespace k8s.io images import ../image.tar </dev/null
  programs
}

"$@"
