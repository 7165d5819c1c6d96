# The member that swiftwater.service runs; swiftwater@NAME.service reads NAME.yaml instead.
# Keys are the flags of swiftwaterd(8). As it stands, this is a cluster of one that only this machine reaches.

data-dir: /var/lib/swiftwater/data

# For one of three members, set these before the first start: /usr/share/doc/swiftwater/docs/start/cluster.md has the steps.
#name: n1
#listen: 0.0.0.0:7401
#advertise: n1.example.net:7401
#initial-cluster: n1=n1.example.net:7401,n2=n2.example.net:7401,n3=n3.example.net:7401
#ca: /etc/swiftwater/ca.crt
#crl: /etc/swiftwater/ca.crl
#cert: /etc/swiftwater/n1.crt
#key: /etc/swiftwater/n1.key
