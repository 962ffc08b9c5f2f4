/* Standard Compose files, as a user would save them for Docker Compose. */

/** Only nginx declares a port. It resolves `web` once, when it starts. */
export const shopFiles = {
  'shop/compose.yaml': `services:
  nginx:
    image: localhost/nginx
    ports: ["8080:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    networks: [front]
    depends_on: [web]
    restart: always
  web:
    image: localhost/notes
    environment: {DB_HOST: db}
    networks: [front, back]
    depends_on:
      db: {condition: service_healthy}
    deploy: {replicas: 3}
    restart: always
  db:
    image: localhost/redis
    command: redis-server --appendonly yes --protected-mode no
    healthcheck: {test: [CMD, redis-cli, -h, db, ping], interval: 5s}
    volumes: ["data:/data"]
    networks: [back]
    restart: always
networks:
  front:
  back: {internal: true}
volumes:
  data:
`,
  'shop/nginx.conf': `user www-data;
error_log stderr;
events {}
http {
  access_log off;
  server { listen 80; location / { proxy_pass http://web; } }
}
`,
};

const placeOn = (node: string): string =>
  `deploy: {placement: {constraints: ["node.id == ${node}"]}}`;

/** Two services on different servers. They declare no network, and `db` has further names. */
export const namesFiles = {
  'names/compose.yaml': `services:
  db:
    image: localhost/busybox
    command: [sh, -c, "httpd -p 5432 -h /etc; exec udp-echo"]
    container_name: shop-db
    networks: {default: {aliases: [store]}}
    ports: ["8053:53/udp", "80:5432"]
    ${placeOn('n0')}
  client:
    image: localhost/busybox
    command: [sleep, infinity]
    ${placeOn('n1')}
`,
};

/** With `ServiceType`, the two services form one unit. */
export const groupedFiles = {
  'grouped.yaml': `ServiceType: Docker
services:
  db:
    image: localhost/busybox
    command: [httpd, -f, -p, "5432", -h, /etc]
    container_name: shop-db
    networks: {default: {aliases: [store]}}
  client:
    image: localhost/busybox
    command: [sleep, infinity]
    depends_on: [db]
`,
};
