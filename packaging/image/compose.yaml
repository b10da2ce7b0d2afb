# Three servers, with the variables of ZooKeeper's official image:
#
#   docker compose --file packaging/image/compose.yaml up
#
# ZooKeeper's clients connect to 127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183. They need no credentials, so the ports
# are published only on this host.

x-server: &server
  image: quorate
  restart: always

services:
  zoo1:
    <<: *server
    hostname: zoo1
    ports: ["127.0.0.1:2181:2181"]
    volumes: ["data1:/data", "datalog1:/datalog"]
    environment:
      ZOO_MY_ID: 1
      ZOO_SERVERS: &servers server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2181 server.3=zoo3:2888:3888;2181
  zoo2:
    <<: *server
    hostname: zoo2
    ports: ["127.0.0.1:2182:2181"]
    volumes: ["data2:/data", "datalog2:/datalog"]
    environment:
      ZOO_MY_ID: 2
      ZOO_SERVERS: *servers
  zoo3:
    <<: *server
    hostname: zoo3
    ports: ["127.0.0.1:2183:2181"]
    volumes: ["data3:/data", "datalog3:/datalog"]
    environment:
      ZOO_MY_ID: 3
      ZOO_SERVERS: *servers

volumes:
  data1:
  datalog1:
  data2:
  datalog2:
  data3:
  datalog3:
